package readme

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/posternhq/postern/test/optional"
	"github.com/posternhq/postern/test/poll"
)

// TestLoadBalancers calls a private API through HAProxy and nginx, with the files of deploy.
func TestLoadBalancers(t *testing.T) {
	for _, tool := range []string{"aws", "bash", "curl"} {
		optional.Tool(t, tool)
	}
	files, err := filepath.Abs("../../deploy/loadbalancer")
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	dir := t.TempDir()
	install(t, filepath.Join(dir, "bin", "postern"))
	n := join(t, ctx, dir, map[string]string{"m1": "10.20.1.10", "lb": "10.20.8.10", "client": "10.20.9.9"})
	m1, client := n.machines["m1"], n.machines["client"]
	example(t, filepath.Join(m1.dir, "petstore.yaml"))

	// One edge has the addresses of all three.
	m1.run("ip address add 10.20.2.10/16 dev eth0; ip address add 10.20.3.10/16 dev eth0")
	m1.serve("postern server --id n1 --data data --addresses as-is --auth none\n" +
		"postern edge --id edge1 --data data --servers 127.0.0.1:4781 --az none --listen-public 10.20.1.10:8443,10.20.2.10:8443,10.20.3.10:8443 --trusted-proxies 10.20.8.10/32")
	m1.run(`export AWS_ENDPOINT_URL=http://127.0.0.1:4780 AWS_ACCESS_KEY_ID=test AWS_SECRET_ACCESS_KEY=test AWS_DEFAULT_REGION=us-west-2
VPC=$(aws ec2 create-vpc --cidr-block 10.20.0.0/16 --query Vpc.VpcId --output text)
aws ec2 modify-vpc-attribute --vpc-id "$VPC" --enable-dns-hostnames
D=$(aws ec2 create-subnet --vpc-id "$VPC" --availability-zone us-west-2a --cidr-block 10.20.8.0/24 --query Subnet.SubnetId --output text)
SG=$(aws ec2 create-security-group --group-name https --description "one client" --vpc-id "$VPC" --query GroupId --output text)
aws ec2 authorize-security-group-ingress --group-id "$SG" --protocol tcp --port 443 --cidr 10.20.9.9/32
aws ec2 create-vpc-endpoint --vpc-id "$VPC" --vpc-endpoint-type Interface --service-name com.amazonaws.us-west-2.execute-api --security-group-ids "$SG" \
  --subnet-configurations "SubnetId=$D,Ipv4=10.20.8.10"
postern api import petstore.yaml --private --stage test
postern wait --latest
URL=https://$(aws apigateway get-rest-apis --query 'items[0].id' --output text).execute-api.us-west-2.amazonaws.com/test/pets`)
	n.prepareClient("data/ca.pem")
	// The name has the load balancer's address, and the client's own decides.
	call := `curl -sS -m 5 --cacert ca.pem --connect-to ::10.20.8.10:443 "$URL"`
	for program, arguments := range map[string]string{"haproxy": " -db -f " + files + "/haproxy.cfg", "nginx": " -g 'daemon off;' -e stderr -c " + files + "/nginx.conf"} {
		t.Run(program, func(t *testing.T) {
			if program == "nginx" {
				needStreamModule(t)
			}
			cmd := n.machines["lb"].command("exec " + optional.Tool(t, program) + arguments)
			cmd.Stdout, cmd.Stderr = t.Output(), t.Output()
			if err := cmd.Start(); err != nil {
				t.Fatal(err)
			}
			defer func() { _ = cmd.Process.Signal(syscall.SIGTERM); _ = cmd.Wait() }() // its workers end with it
			poll.Until(t, program+" passes a call on", func() bool {
				out, err := client.command(". ./environment; " + call).Output()
				return err == nil && strings.Contains(string(out), `"type": "cat"`)
			})
			if out, err := m1.command(". ./environment; " + strings.Replace(call, "ca.pem", "data/ca.pem", 1)).Output(); err == nil {
				t.Errorf("a client that the security group doesn't allow got %s", out)
			}
		})
	}
}

// needStreamModule skips the test if nginx cannot proxy TCP. The probe has a configuration of its
// own, so that an error in the shipped configuration still fails the test.
func needStreamModule(t *testing.T) {
	t.Helper()
	dir := t.TempDir()
	config := filepath.Join(dir, "nginx.conf")
	text := "include /etc/nginx/modules-enabled/*.conf;\npid " + filepath.Join(dir, "pid") + ";\nevents {}\nstream {}\n"
	if err := os.WriteFile(config, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	optional.Capability(t, "nginx with the stream module", dir, "nginx", "-t", "-e", "stderr", "-c", config)
}
