package application

import (
	"cmp"
	"context"
	"errors"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/posternhq/postern/chaos/experiment"
	"github.com/posternhq/postern/chaos/userprogram"
	"github.com/posternhq/postern/internal/sched"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// openProgram prepares the runs of the user's command at the client's place.
func (a *Application) openProgram(ctx context.Context) (err error) {
	place := userprogram.Place{Client: a.cfg.Client, Environment: a.cfg.Environment}
	if place.Persistent {
		if a.activity.file, err = os.CreateTemp("", "postern-activity-"); err != nil {
			return err
		}
		place.ActivityLog = a.activity.file.Name()
	}
	a.program, err = userprogram.Open(ctx, a.cfg.Enter, place)
	return err
}

// followProgram takes each line of a persistent program as the result of a request. Silence counts as failed requests, and so
// does the time after the program's exit.
func (a *Application) followProgram(ctx context.Context, c experiment.Client) {
	results := make(chan error)
	report := func(r userprogram.Result) {
		select {
		case results <- r.Err:
		case <-ctx.Done():
		}
	}
	a.running.Go(func() {
		exit := a.program.Follow(ctx, report)
		for sched.Sleep(ctx, c.Interval) {
			report(userprogram.Result{Err: exit})
		}
	})
	a.running.Go(func() {
		for ctx.Err() == nil {
			finish := a.requests.begin()
			select {
			case result := <-results:
				finish(result)
			case <-time.After(c.Timeout):
				finish(userprogram.SilenceError(c.Timeout))
			case <-ctx.Done():
			}
		}
	})
}

// adoptCommandURL chooses the request of the user's command that a survey follows first: the first URL among the
// arguments, or else the first request that the edges have seen from the client. Its other requests become calls.
func (a *Application) adoptCommandURL(ctx context.Context) error {
	c := &a.cfg.Client
	isURL := func(word string) bool {
		return strings.HasPrefix(word, "https://") || strings.HasPrefix(word, "http://")
	}
	if i := slices.IndexFunc(c.Command, isURL); c.URL == "" && i >= 0 {
		c.URL = c.Command[i]
	}
	routes, err := a.routesOfClient(ctx)
	if err != nil {
		return err
	}
	if c.URL == "" && len(routes) == 0 {
		return errors.New("the edges saw no request of the command; name the command's URL before --")
	}
	if c.URL == "" {
		c.URL = routes[0].example()
	}
	for _, r := range routes {
		if c.Method == "" && (len(routes) == 1 || r.matches(r.method, c.URL)) {
			c.Method = r.method
		}
	}
	return nil
}

// routesOfClient returns the requests that have succeeded at the edges, sorted by their URLs. If the edges have seen
// the client's address, it leaves out the requests of others.
func (a *Application) routesOfClient(ctx context.Context) ([]route, error) {
	c := a.cfg.Client
	question := &adminv1.ExplainConnectionRequest{
		Client:         c.From,
		Subnet:         c.Subnet,
		SecurityGroups: c.SecurityGroups,
		Routes:         c.Routes,
		Survey:         true,
	}
	response, err := a.explain(ctx, question)
	if err != nil {
		return nil, err
	}
	var all, own []route
	for _, r := range a.served.routes {
		all = append(all, r.route)
		if r.source == response.GetSurvey().GetClient().GetAddress() {
			own = append(own, r.route)
		}
	}
	if len(own) == 0 {
		own = all
	}
	slices.SortFunc(own, func(a, b route) int { return cmp.Or(cmp.Compare(a.url, b.url), cmp.Compare(a.method, b.method)) })
	return slices.Compact(own), nil
}
