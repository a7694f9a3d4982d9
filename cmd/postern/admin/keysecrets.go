package admin

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/posternhq/postern/internal/file/textfile"
	"github.com/posternhq/postern/internal/pki"
)

// serviceAccountDir is where Kubernetes mounts the credentials of a pod.
const serviceAccountDir = "/var/run/secrets/kubernetes.io/serviceaccount"

// keySecrets is a keyStore with one Kubernetes Secret for each bundle.
type keySecrets struct {
	client *http.Client
	// collection is the URL of the Secrets in the pod's namespace.
	collection string
	token      string
	prefix     string
}

func openSecrets(accountDir, prefix string) (keyStore, error) {
	host := os.Getenv("KUBERNETES_SERVICE_HOST")
	if host == "" {
		return nil, errors.New("--kubernetes-secrets works only in a pod, and KUBERNETES_SERVICE_HOST is not set: use --out")
	}
	account := map[string]string{}
	for _, name := range []string{"ca.crt", "namespace", "token"} {
		content, err := textfile.ReadRaw(filepath.Join(accountDir, name))
		if err != nil {
			return nil, fmt.Errorf("read the pod's service account: %w: set automountServiceAccountToken", err)
		}
		account[name] = strings.TrimSpace(string(content))
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM([]byte(account["ca.crt"])) {
		return nil, fmt.Errorf("%s contains no certificate", filepath.Join(accountDir, "ca.crt"))
	}
	transport := &http.Transport{
		TLSClientConfig:   &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS12},
		DisableKeepAlives: true,
	}
	address := net.JoinHostPort(host, os.Getenv("KUBERNETES_SERVICE_PORT"))
	return &keySecrets{
		client:     &http.Client{Transport: transport, Timeout: 30 * time.Second},
		collection: "https://" + address + "/api/v1/namespaces/" + account["namespace"] + "/secrets",
		token:      account["token"],
		prefix:     prefix + "-",
	}, nil
}

func (s *keySecrets) location(name string) string { return "Secret " + s.prefix + name }

func (s *keySecrets) read(ctx context.Context, name string) (pki.Bundle, error) {
	return s.call(ctx, http.MethodGet, name, nil)
}

func (s *keySecrets) create(ctx context.Context, name string, bundle pki.Bundle) error {
	_, err := s.call(ctx, http.MethodPost, name, map[string]any{
		"apiVersion": "v1",
		"kind":       "Secret",
		"metadata":   map[string]string{"name": s.prefix + name},
		"data":       bundle,
	})
	return err
}

func (s *keySecrets) update(ctx context.Context, name string, files pki.Bundle) error {
	_, err := s.call(ctx, http.MethodPatch, name, map[string]any{"data": files})
	return err
}

// call sends a request about one Secret and returns the Secret's data. A GET of a missing Secret returns nil.
func (s *keySecrets) call(ctx context.Context, method, name string, object map[string]any) (pki.Bundle, error) {
	var body bytes.Buffer
	if object != nil {
		if err := json.NewEncoder(&body).Encode(object); err != nil {
			return nil, err
		}
	}
	target := s.collection
	if method != http.MethodPost {
		target += "/" + url.PathEscape(s.prefix+name)
	}
	req, err := http.NewRequestWithContext(ctx, method, target, &body)
	if err != nil {
		return nil, err
	}
	req.Header.Set("Authorization", "Bearer "+s.token)
	req.Header.Set("Content-Type", "application/json")
	if method == http.MethodPatch {
		req.Header.Set("Content-Type", "application/merge-patch+json")
	}
	resp, err := s.client.Do(req)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", s.location(name), err)
	}
	defer resp.Body.Close()
	var response struct {
		Data    pki.Bundle `json:"data"`
		Message string     `json:"message"`
	}
	err = json.NewDecoder(resp.Body).Decode(&response)
	switch {
	case resp.StatusCode == http.StatusNotFound && method == http.MethodGet:
		return nil, nil
	case resp.StatusCode >= http.StatusMultipleChoices:
		return nil, fmt.Errorf("%s: Kubernetes responded with %s: %s", s.location(name), resp.Status, response.Message)
	case err != nil:
		return nil, fmt.Errorf("%s: read the response: %w", s.location(name), err)
	}
	// A Secret without data exists too, so the result must not be nil.
	bundle := pki.Bundle{}
	maps.Copy(bundle, response.Data)
	return bundle, nil
}
