package supervision

import (
	"context"
	"net/http"

	"github.com/posternhq/postern/internal/fault"
)

// Selection is a request that identifies cluster members by selectors, such as "n1" or "leader".
type Selection struct {
	Targets []string `json:"targets"`
	// Force removes nodes even if that costs the cluster its majority.
	Force bool `json:"force,omitempty"`
}

// Changed is the response to a command. It lists the affected members.
type Changed struct {
	Members []string `json:"members"`
}

// Addition is a request for new members.
type Addition struct {
	Role  fault.Role `json:"role"`
	Count int        `json:"count"`
	// AZs are the availability zones of the new members. By default, zones are assigned round-robin.
	AZs []string `json:"azs"`
}

// Operation is something that the supervisor does to the selected members.
type Operation string

// The operations. Resolve changes nothing, and only returns the names of the members.
const (
	Kill    Operation = "kill"
	Pause   Operation = "pause"
	Resume  Operation = "resume"
	Restart Operation = "restart"
	Resolve Operation = "resolve"
)

// Apply applies an operation to the members that the selectors match.
func (c Client) Apply(ctx context.Context, operation Operation, selectors ...string) (Changed, error) {
	return call[Changed](ctx, c, http.MethodPost, "/"+string(operation), Selection{Targets: selectors})
}

// StartExited starts the members that do not run, and waits until they are ready.
func (c Client) StartExited(ctx context.Context) (Changed, error) {
	return call[Changed](ctx, c, http.MethodPost, "/start", nil)
}

// AddMembers adds members to the cluster.
func (c Client) AddMembers(ctx context.Context, addition Addition) (Changed, error) {
	return call[Changed](ctx, c, http.MethodPost, "/add", addition)
}

// RemoveMembers removes members from the cluster, with their data.
func (c Client) RemoveMembers(ctx context.Context, selection Selection) (Changed, error) {
	return call[Changed](ctx, c, http.MethodPost, "/remove", selection)
}
