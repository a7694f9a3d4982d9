package lab

import (
	"os/exec"
	"runtime"
	"testing"

	"github.com/posternhq/postern/deploy/processes"
)

// Any command that a program runs finds the experiment's cluster, whichever cluster the user's environment
// names.
func TestEnvironment(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("the program is one of Unix")
	}
	t.Setenv("POSTERN_CLUSTER_DIR", "/users")
	t.Setenv("POSTERN_API", "http://users")
	t.Setenv("AWS_ENDPOINT_URL_LAMBDA", "http://users")
	l := Lab{client: &processes.Client{Dir: "/own", State: &processes.State{}}}
	l.client.State.Addresses.API = "own:1"
	look := exec.Command("sh", "-c", "echo $POSTERN_CLUSTER_DIR $POSTERN_API $AWS_ENDPOINT_URL $POSTERN$AWS_ENDPOINT_URL_LAMBDA")
	look.Env = l.Environment("postern")
	got, err := look.Output()
	if want := "/own http://own:1 http://own:1 postern\n"; err != nil || string(got) != want {
		t.Errorf("%s, %v, want %s", got, err, want)
	}
}
