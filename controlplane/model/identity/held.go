package identity

import (
	"fmt"
	"sync"

	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/dataplane/policy"
)

// Held contains the compiled IAM policies that apply to the owner of an access key (a Holder).
type Held struct {
	// Root is true for an account's root user, who may do everything in the account unless a session policy
	// prevents it.
	Root bool
	// Identity holds the policies that grant permissions; without any, nothing is
	// granted. An empty Boundary or Session restricts nothing. Several policies in
	// one field count as a single policy.
	Identity, Boundary, Session []*policy.Program
}

// Held looks up the holder's policies in a View and compiles them.
func (h *Holder) Held(v *state.View, c *Compiler) (Held, error) {
	out := Held{Root: h.User == nil && h.Role == nil}
	policies := h.Policies(v)
	var granting []string
	for _, p := range policies.Granting {
		granting = append(granting, p.Document)
	}
	var err error
	if out.Identity, err = c.compile(granting); err != nil {
		return Held{}, err
	}
	if policies.Boundary != nil {
		if out.Boundary, err = c.compile([]string{policies.Boundary.Document}); err != nil {
			return Held{}, err
		}
	}
	out.Session, err = c.compile(h.Session.GetPolicies())
	return out, err
}

// Ask evaluates the caller's own policies for a request. Before deciding, add the verdicts of any other
// policies, such as a resource policy, to the result.
func (h Held) Ask(r *policy.Request) policy.Combination {
	c := policy.Combination{
		Auth: policy.AuthIAM, Root: h.Root,
		Identity: together(h.Identity, r), Boundary: together(h.Boundary, r), Session: together(h.Session, r),
	}
	if h.Root {
		c.Identity = policy.Verdict{Attached: true, Decision: policy.Decision{Effect: policy.Allow, Statement: -1}}
	}
	return c
}

// together evaluates policies as if they were one. Without policies, the verdict is
// empty.
func together(programs []*policy.Program, r *policy.Request) policy.Verdict {
	if len(programs) == 0 {
		return policy.Verdict{}
	}
	v, _ := policy.Together(len(programs), func(i int) *policy.Program { return programs[i] }, r)
	return v
}

// maxPrograms limits the cache of compiled policies.
const maxPrograms = 4096

// Compiler compiles policies and caches them by their text. The zero value is ready
// to use. It is safe for concurrent use.
type Compiler struct {
	mu       sync.Mutex
	programs map[string]*policy.Program
}

// compile returns the compiled form of policy documents, from the cache if possible. Documents are
// validated before they are stored, so an error is unexpected. If one occurs, all requests of the policy's
// user or role are denied.
func (c *Compiler) compile(documents []string) ([]*policy.Program, error) {
	var all []*policy.Program
	for _, text := range documents {
		p, err := c.program(text)
		if err != nil {
			return nil, fmt.Errorf("policy of the caller: %w", err)
		}
		all = append(all, p)
	}
	return all, nil
}

func (c *Compiler) program(text string) (*policy.Program, error) {
	c.mu.Lock()
	p := c.programs[text]
	c.mu.Unlock()
	if p != nil {
		return p, nil
	}
	d, err := policy.Parse([]byte(text))
	if err != nil {
		return nil, err
	}
	if p, err = policy.CompileIdentity(d); err != nil {
		return nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.programs) >= maxPrograms || c.programs == nil {
		// Drop the whole cache, because recompiling is cheaper than tracking use.
		c.programs = map[string]*policy.Program{}
	}
	c.programs[text] = p
	return p, nil
}
