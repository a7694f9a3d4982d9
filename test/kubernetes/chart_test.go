package kubernetes

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"flag"
	"fmt"
	"maps"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/apigateway"

	"github.com/posternhq/postern/internal/buildinfo"
)

var (
	image    = flag.String("image", "", "run the scenario with this image archive of make packages")
	released = flag.String("released", "", "begin with the image.tar and the chart of an earlier release in this directory")
)

const (
	chart        = "deploy/helm/postern"
	domain       = "postern.svc.cluster.local"
	podRange     = "10.244.0.0/16"
	mainAddress  = "10.96.0.100"
	otherAddress = "10.96.0.101"
)

// A scenario holds the state that its steps share.
type scenario struct {
	logs string
	// secrets holds the files of each Secret, by role.
	secrets map[string]map[string][]byte
	config  aws.Config
	gateway *apigateway.Client
	dialer  dialer

	api           string
	mainEndpoint  string
	otherEndpoint string
	// acknowledged holds the ids of the API keys that the load has created.
	acknowledged []string
}

func TestChart(t *testing.T) {
	if *image == "" {
		t.Skip("skipped: make kubernetes runs this test")
	}
	if os.Getenv("KUBECONFIG") != "/run/kubernetes/kubeconfig" {
		t.Fatal("this test deletes pods and volumes, so it runs only under test/hosts/kubernetes: use make kubernetes")
	}
	s := &scenario{logs: keepLogs(t)}
	steps := []struct {
		name string
		run  func(*testing.T)
	}{
		{"install", s.install},
		{"call from a pod", s.callFromPod},
		{"upgrade", s.underLoad(graceful, upgrade)},
		{"authentication", s.checkAuthentication},
		{"metrics and budgets", s.checkMetricsAndBudgets},
		{"revoke access", s.revoke},
		{"renew credentials", s.renewCredentials},
		{"delete the leader", s.underLoad(graceful, deleteLeader)},
		{"kill the leader", s.underLoad(abrupt, killLeader)},
		{"replace a volume", s.underLoad(graceful, replaceVolume)},
		{"reconfigure", s.underLoad(withSlowCalls, reconfigure)},
		{"scale the edges", s.underLoad(graceful, s.scaleEdges)},
		{"grow to five nodes", s.underLoad(graceful, growToFive)},
		{"guard the voters", guardVoters},
		{"return to three nodes", s.underLoad(abrupt, returnToThree)},
		{"back up", s.backUp},
		{"restore", s.restore},
		{"secrets", s.checkSecrets},
		{"retries", s.dialer.checkRetries},
	}
	for _, step := range steps {
		if !t.Run(step.name, step.run) {
			diagnose(t, s.logs)
			return
		}
	}
}

func (s *scenario) httpClient(keepAlive bool) *http.Client {
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(s.secrets["client"]["ca.pem"])
	return &http.Client{
		Timeout: 30 * time.Second,
		Transport: &http.Transport{
			DialContext:       s.dialer.dial,
			TLSClientConfig:   &tls.Config{RootCAs: roots},
			DisableKeepAlives: !keepAlive,
		},
	}
}

func installCommand(chart string) []string {
	// No CronJob may run by its schedule during the test.
	never := fmt.Sprintf("0 0 1 %d *", time.Now().AddDate(0, 6, 0).Month())
	return []string{
		"helm", "install", "postern", chart, "-n", "postern", "--wait",
		"--set", "image.repository=postern,dns.clusterIP=10.96.0.53",
		"--set", "endpoints={" + mainAddress + "," + otherAddress + "}",
		"--set", "backup.claim=postern-backups,backup.schedule=" + never + ",keys.renewSchedule=" + never,
	}
}

func (s *scenario) install(t *testing.T) {
	// Both archives also have the tag latest, which the second import takes over.
	run(t, "ctr", "images", "import", *released+"/image.tar")
	run(t, "ctr", "images", "import", *image)
	kubectl(t, "create", "namespace", "postern")
	kubectl(t, "label", "namespace", "postern", "pod-security.kubernetes.io/enforce=restricted")
	_, err := try(backupClaim+"---"+slowService, "kubectl", "create", "-f", "-")
	check(t, err)
	run(t, installCommand(*released+"/chart")...)

	s.secrets = map[string]map[string][]byte{}
	for _, role := range []string{"node", "edge", "dns", "client"} {
		s.secrets[role] = secret(t, role)
	}
	client := s.secrets["client"]
	s.config = aws.Config{
		Region:       "us-west-2",
		BaseEndpoint: aws.String("https://postern-api." + domain + ":4780"),
		HTTPClient:   s.httpClient(false),
		// Retries would hide failed requests.
		RetryMaxAttempts: 1,
		Credentials: credentials.NewStaticCredentialsProvider(
			string(client["access-key-id"]), string(client["secret-access-key"]), ""),
	}
	s.gateway = apigateway.NewFromConfig(s.config)

	run(t, "kubectl", "create", "secret", "generic", "client",
		"--from-literal=ca.pem="+string(client["ca.pem"]), "--from-literal=credentials="+string(client["credentials"]))
	run(t, "kubectl", "create", "-f", "test/kubernetes/testdata/client.yaml")
	settle(t, 2)
}

func (s *scenario) checkAuthentication(t *testing.T) {
	_, err := s.gateway.GetRestApis(t.Context(), &apigateway.GetRestApisInput{}, func(o *apigateway.Options) {
		o.Credentials = credentials.NewStaticCredentialsProvider("test", "test", "")
	})
	if err == nil || !strings.Contains(err.Error(), "StatusCode: 403") {
		t.Errorf("a request with an unknown access key: got the error %v, want status 403", err)
	}
	if left := kubectl(t, "get", "roles,rolebindings,jobs", "-o", "name"); strings.Contains(left, "keys-create") {
		t.Errorf("the installation left %s, want the Job and its permissions to be deleted", left)
	}
}

func (s *scenario) checkMetricsAndBudgets(t *testing.T) {
	for _, role := range []string{"node", "edge", "dns"} {
		port := pods(t, role, `.metadata.annotations.prometheus\.io/port`)[0]
		_, metrics, err := get(s.httpClient(false), "http://"+pods(t, role, ".status.podIP")[0]+":"+port+"/metrics")
		check(t, err)
		if !strings.Contains(metrics, "\npostern_") {
			t.Errorf("the metrics of a %s pod are %q, want Postern's metrics", role, metrics)
		}
		kubectl(t, "wait", "pdb/postern-"+role, "--for", "jsonpath={.status.disruptionsAllowed}=1", "--timeout", "2m")
	}
}

// renewCredentials runs the CronJob once. The pods of later steps start with the new credentials.
func (s *scenario) renewCredentials(t *testing.T) {
	kubectl(t, "create", "job", "renew", "--from", "cronjob/postern-keys-renew")
	kubectl(t, "wait", "job/renew", "--for", "condition=Complete", "--timeout", "2m")
	for _, role := range []string{"edge", "dns"} {
		renewed := secret(t, role)
		if maps.EqualFunc(renewed, s.secrets[role], bytes.Equal) {
			t.Errorf("the Secret postern-%s is unchanged, want a new credential", role)
		}
		s.secrets[role] = renewed
	}
}

func deleteLeader(t *testing.T) {
	kubectl(t, "delete", "pod", settle(t, 2))
	settle(t, 2)
}

func killLeader(t *testing.T) {
	leader := "pod/" + settle(t, 2)
	container := func() string {
		id := kubectl(t, "get", leader, "-o", "jsonpath={.status.containerStatuses[0].containerID}")
		return strings.TrimPrefix(id, "containerd://")
	}
	killed := container()
	run(t, "ctr", "tasks", "kill", "--signal", "SIGKILL", killed)
	eventually(t, func() error {
		if container() == killed {
			return fmt.Errorf("%s still has the killed container, want a new container", leader)
		}
		return nil
	})
	settle(t, 2)
}

func replaceVolume(t *testing.T) {
	node := settle(t, 2)
	volume := func() string { return kubectl(t, "get", "pvc", "data-"+node, "-o", "jsonpath={.spec.volumeName}") }
	old := volume()
	kubectl(t, "delete", "pvc", "data-"+node, "--wait=false")
	kubectl(t, "delete", "pod", node)
	settle(t, 2)
	if volume() == old {
		t.Errorf("%s still has the volume %s, want a new volume", node, old)
	}
}

func (s *scenario) scaleEdges(t *testing.T) {
	kubectl(t, "scale", "deployment/postern-edge", "--replicas", "6")
	settle(t, 6)
	client := s.httpClient(false)
	responded := map[string]bool{}
	eventually(t, func() error {
		for range 30 {
			header, _, err := get(client, s.url())
			check(t, err)
			responded[header.Get("x-postern-edge")] = true
		}
		if len(responded) != 6 {
			return fmt.Errorf("the edges that responded are %v, want six", responded)
		}
		return nil
	})
	kubectl(t, "scale", "deployment/postern-edge", "--replicas", "2")
	settle(t, 2)
}

// upgrade moves from the earlier release to this chart and its image.
func upgrade(t *testing.T) {
	current := "postern:" + buildinfo.Version
	if slices.Contains(pods(t, "node", ".spec.containers[0].image"), current) {
		t.Fatalf("the nodes already run %s, want an earlier release", current)
	}
	helmUpgrade(t)
	settle(t, 2)
	checkImages(t, current)
}

func helmUpgrade(t *testing.T, flags ...string) {
	t.Helper()
	run(t, append([]string{"helm", "upgrade", "postern", chart, "-n", "postern", "--wait", "--reset-then-reuse-values"}, flags...)...)
	kubectl(t, "rollout", "status", "statefulset/postern-node")
}

// reconfigure replaces every pod by choosing the image's other tag. It also swaps the endpoints, so that old and new edges
// serve each endpoint on different ports. The later steps run with the chart's optional objects, and with edges and DNS
// servers that keep serving without a control plane.
func reconfigure(t *testing.T) {
	helmUpgrade(t, "--set", "image.tag=latest", "--set", "endpoints={"+otherAddress+","+mainAddress+"}",
		"--set", "withoutControlPlane=serve,networkPolicy.enabled=true,commonLabels.team=a")
	settle(t, 2)
	checkImages(t, "postern:latest")
}

func checkImages(t *testing.T, want string) {
	t.Helper()
	for _, role := range []string{"node", "edge", "dns"} {
		got := slices.Compact(pods(t, role, ".spec.containers[0].image"))
		if !slices.Equal(got, []string{want}) {
			t.Errorf("the images of the %s pods are %v, want only %s", role, got, want)
		}
	}
}

func (s *scenario) checkSecrets(t *testing.T) {
	// The second line of a PEM file is the first line of its content.
	caKey := strings.Split(string(s.secrets["node"]["ca.key"]), "\n")[1]
	for role, before := range s.secrets {
		if !maps.EqualFunc(secret(t, role), before, bytes.Equal) {
			t.Errorf("the Secret postern-%s has changed, want it to survive the upgrade and the restore", role)
		}
		for name, content := range before {
			if role != "node" && strings.Contains(string(content), caKey) {
				t.Errorf("%s in the Secret postern-%s contains the CA's key, want only nodes to have it", name, role)
			}
		}
	}
	outputs := readLogs(t, s.logs)
	names := slices.Sorted(maps.Keys(outputs))
	if !slices.ContainsFunc(names, func(name string) bool { return strings.HasPrefix(name, "postern-keys-create") }) {
		t.Errorf("the logs are %v, want the Job's log among them", names)
	}
	outputs["Helm's release"] = run(t, "helm", "get", "all", "postern", "-n", "postern")
	for name, output := range outputs {
		for _, key := range []string{string(s.secrets["client"]["secret-access-key"]), caKey, "PRIVATE KEY"} {
			if strings.Contains(output, key) {
				t.Errorf("%s contains %q, want no key", name, key)
			}
		}
	}
}
