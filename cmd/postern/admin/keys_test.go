package admin

import (
	"encoding/json"
	"encoding/pem"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"reflect"
	"sync"
	"testing"

	"github.com/posternhq/postern/internal/pki"
)

// fakeSecrets returns a keyStore that uses an imitation of the Kubernetes API.
func fakeSecrets(t *testing.T) keyStore {
	var mu sync.Mutex
	secrets := map[string]pki.Bundle{}
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		var object struct {
			Metadata struct{ Name string }
			Data     pki.Bundle
		}
		// A GET has no body.
		_ = json.NewDecoder(r.Body).Decode(&object)
		switch {
		case r.Header.Get("Authorization") != "Bearer token":
			w.WriteHeader(http.StatusUnauthorized)
		case r.Method == http.MethodPost && r.URL.Path == "/api/v1/namespaces/team/secrets":
			secrets[r.URL.Path+"/"+object.Metadata.Name] = object.Data
		case secrets[r.URL.Path] == nil:
			w.WriteHeader(http.StatusNotFound)
		case r.Method == http.MethodPatch:
			maps.Copy(secrets[r.URL.Path], object.Data)
		}
		_ = json.NewEncoder(w).Encode(map[string]any{"data": secrets[r.URL.Path]})
	}))
	t.Cleanup(server.Close)
	host, port, _ := net.SplitHostPort(server.Listener.Addr().String())
	t.Setenv("KUBERNETES_SERVICE_HOST", host)
	t.Setenv("KUBERNETES_SERVICE_PORT", port)
	dir := t.TempDir()
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	account := pki.Bundle{"ca.crt": ca, "namespace": []byte("team"), "token": []byte("token")}
	if err := account.Write(dir); err != nil {
		t.Fatal(err)
	}
	store, err := openSecrets(dir, "postern")
	if err != nil {
		t.Fatal(err)
	}
	return store
}

func TestCreateAndRenewKeys(t *testing.T) {
	for name, store := range map[string]keyStore{"directory": keyDirectory(t.TempDir()), "secrets": fakeSecrets(t)} {
		t.Run(name, func(t *testing.T) {
			read := func(name string) pki.Bundle {
				bundle, err := store.read(t.Context(), name)
				if err != nil {
					t.Fatal(err)
				}
				return bundle
			}
			for _, want := range []int{4, 0} {
				created, err := new(keysCreateCmd).createMissing(t.Context(), store)
				if err != nil || len(created) != want {
					t.Fatalf("created %v with error %v, want %d bundles", created, err, want)
				}
			}
			client := read("client")
			for _, renewal := range []keysRenewCmd{{Group: "second"}, {}} {
				before := read("edge")
				if err := renewal.renew(t.Context(), store); err != nil {
					t.Fatal(err)
				}
				if edge := read("edge"); edge.Group() != "second" || len(edge) != 3 || reflect.DeepEqual(edge, before) {
					t.Errorf("renewed %d files of the group %q, want 3 new files of the group second", len(edge), edge.Group())
				}
			}
			if !reflect.DeepEqual(read("client"), client) {
				t.Error("the renewal changed the client's keys, want them kept")
			}
		})
	}
}
