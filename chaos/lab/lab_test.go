package lab

import (
	"os"
	"os/exec"
	"runtime"
	"testing"

	"github.com/posternhq/postern/deploy/processes"
	"github.com/posternhq/postern/internal/aws/clientenv"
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
	base, err := clientenv.New(os.Environ(), clientenv.Cluster{URLs: []string{"http://own:1"}})
	if err != nil {
		t.Fatal(err)
	}
	defer base.Close()
	look.Env = l.Environment(base.Variables.List(), "postern")
	got, err := look.Output()
	if want := "/own http://own:1 http://own:1 postern\n"; err != nil || string(got) != want {
		t.Errorf("%s, %v, want %s", got, err, want)
	}
}

func TestStepWaitsLongerForTheLeaderOfAHealthyCluster(t *testing.T) {
	noLeader := &processes.ControlError{Kind: processes.Usage, NoLeader: true}
	misspelt := &processes.ControlError{Kind: processes.Usage}
	ended := &activeFault{done: make(chan struct{})}
	close(ended.done)
	l := Lab{activeFaults: map[string]*activeFault{"1": ended}}
	if got := l.retryTimeout(noLeader); got != healthyLeaderTimeout {
		t.Errorf("without a fault, %q is retried for %v, want %v", noLeader, got, healthyLeaderTimeout)
	}
	if got := l.retryTimeout(misspelt); got != roleTimeout {
		t.Errorf("%q is retried for %v, want %v", misspelt, got, roleTimeout)
	}
	l.activeFaults["2"] = &activeFault{done: make(chan struct{})}
	if got := l.retryTimeout(noLeader); got != roleTimeout {
		t.Errorf("during a fault, %q is retried for %v, want %v", noLeader, got, roleTimeout)
	}
	clear(l.activeFaults)
	l.down = map[string]bool{"n1": true}
	if got := l.retryTimeout(noLeader); got != roleTimeout {
		t.Errorf("while a node is down, %q is retried for %v, want %v", noLeader, got, roleTimeout)
	}
}
