package load

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/posternhq/postern/chaos/history"
	"github.com/posternhq/postern/controlplane/apierr"
)

// callS3 sends a request for an object in the load's bucket, or for the bucket if the key is empty.
func (l *Load) callS3(ctx context.Context, node Member, method, key string, content []byte) (body []byte, version uint64, err error) {
	url := fmt.Sprintf("http://%s/%s%d/%s", node.API, bucketPrefix, l.cfg.Record.Epoch().UnixNano(), key)
	req, err := http.NewRequestWithContext(ctx, method, strings.TrimSuffix(url, "/"), bytes.NewReader(content))
	if err != nil {
		return nil, 0, err
	}
	req.Header.Set("Authorization",
		"AWS4-HMAC-SHA256 Credential=chaos/20261122/"+region+"/s3/aws4_request, SignedHeaders=host, Signature=0")
	req.Header.Set("User-Agent", l.userAgent)
	req.Header.Set("X-Amz-Content-Sha256", "UNSIGNED-PAYLOAD")
	resp, err := l.cfg.Transport.RoundTrip(req)
	if err != nil {
		return nil, 0, err
	}
	defer resp.Body.Close()
	if body, err = io.ReadAll(resp.Body); err != nil {
		return nil, 0, err
	}
	if resp.StatusCode/100 != 2 {
		return nil, 0, newStatusError(resp, body)
	}
	version, err = strconv.ParseUint(resp.Header.Get("x-postern-version"), 10, 64)
	return body, version, err
}

func hashOf(content []byte) string { return fmt.Sprintf("%.8x", sha256.Sum256(content)) }

// uploadObject creates an object with content that no other object has.
func (l *Load) uploadObject(ctx context.Context, c *client, _ int) {
	// Build the key from the time rather than from a counter. If a node is removed and added again, its new clients
	// count from 0 and would reuse keys.
	key := fmt.Sprintf("%s-%d", c.target.Name, l.cfg.Record.Now())
	content := bytes.Repeat([]byte(key), 100)
	answered := l.cfg.Record.BeginCall(c.line(history.Upload, key, hashOf(content)))
	_, version, err := l.callS3(ctx, c.target, http.MethodPut, key, content)
	answered(func(line *history.Line) { setOutcome(line, version, err) })
	if err == nil {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.uploaded = append(l.uploaded, key)
	}
}

func (l *Load) uploadedKeys() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clip(l.uploaded)
}

// downloadLatestObject reads the most recently uploaded S3 object. That object is the best test, because it may not
// have been replicated yet.
func (l *Load) downloadLatestObject(ctx context.Context, c *client, _ int) {
	if keys := l.uploadedKeys(); len(keys) > 0 {
		// Ignore the error, because readObject has recorded it in the history.
		_ = l.readObject(ctx, c, keys[len(keys)-1])
	}
}

// downloadAll reads every acknowledged object at one node.
func (l *Load) downloadAll(ctx context.Context, node Member) error {
	for _, key := range l.uploadedKeys() {
		err := l.readObject(ctx, &client{name: history.Settle, target: node}, key)
		if classifyError(err) == history.Unknown && !isContentLost(err) {
			return err
		}
	}
	return nil
}

func (l *Load) readObject(ctx context.Context, c *client, key string) error {
	answered := l.cfg.Record.BeginCall(c.line(history.Download, key, ""))
	content, version, err := l.callS3(ctx, c.target, http.MethodGet, key, nil)
	answered(func(line *history.Line) {
		setOutcome(line, version, err)
		switch {
		case err == nil:
			line.Value = hashOf(content)
		case isContentLost(err):
			line.Value = history.Lost
		case line.Outcome == history.Refused && !isNotFound(err):
			// A throttled request says nothing about whether the object exists.
			line.Outcome = history.Unknown
		}
	})
	return err
}

// isContentLost reports whether a node has found the record of an object, but not its content.
func isContentLost(err error) bool {
	r, ok := errors.AsType[*statusError](err)
	return ok && r.cause == apierr.CauseContentLost
}

func isNotFound(err error) bool {
	r, ok := errors.AsType[*statusError](err)
	return ok && r.status == http.StatusNotFound
}
