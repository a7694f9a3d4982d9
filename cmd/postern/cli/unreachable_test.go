package cli

import (
	"crypto/tls"
	"crypto/x509"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	smithyhttp "github.com/aws/smithy-go/transport/http"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"

	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// The errors come from the real libraries, so the test fails if a new version rewords them.
func TestAdviceForAnUnreachableCluster(t *testing.T) {
	server := httptest.NewUnstartedServer(http.NotFoundHandler())
	server.EnableHTTP2 = true
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	defer server.Close()
	// This server replies in another protocol. It keeps reading, so that no write of the client fails first.
	stranger, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer stranger.Close()
	go func() {
		if conn, err := stranger.Accept(); err == nil {
			defer conn.Close()
			_, _ = io.WriteString(conn, "HTTP/1.0 400 Bad Request\r\n\r\n")
			_, _ = io.Copy(io.Discard, conn)
		}
	}()
	call := func(at net.Listener, creds credentials.TransportCredentials) error {
		conn, err := grpc.NewClient("passthrough:///"+at.Addr().String(), grpc.WithTransportCredentials(creds))
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		_, err = adminv1.NewAdminClient(conn).Status(t.Context(), &adminv1.StatusRequest{})
		return err
	}
	distrusting := &tls.Config{RootCAs: x509.NewCertPool()}
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: distrusting}}
	_, overHTTP := client.Get(server.URL)
	withoutTLS := httptest.NewServer(http.NotFoundHandler())
	defer withoutTLS.Close()
	_, wrongScheme := client.Get("https://" + withoutTLS.Listener.Addr().String())
	for _, row := range []struct {
		err  error
		want string
	}{
		{&smithyhttp.RequestSendError{Err: overHTTP}, "--api-ca"},
		{&smithyhttp.RequestSendError{Err: io.EOF}, "is a cluster running?"},
		{call(server.Listener, credentials.NewTLS(distrusting)), "--api-ca"},
		{call(stranger, insecure.NewCredentials()), "may expect TLS"},
		{&smithyhttp.RequestSendError{Err: wrongScheme}, "try an http:// URL"},
		{call(withoutTLS.Listener, credentials.NewTLS(distrusting)), "try an http:// URL"},
	} {
		if got := plain(row.err); !strings.Contains(got, row.want) {
			t.Errorf("got %q, want the advice %q", got, row.want)
		}
	}
}
