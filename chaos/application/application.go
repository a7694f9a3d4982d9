// Package application measures how the user's deployed application recovers from an outage.
//
// A client calls the application without a pause. Its successes alone prove little, because a cache or a slow health
// check can postpone a failure. A measurement therefore also surveys the cluster, with the code behind `postern vpc why`,
// and ends only when health has settled and the survey agrees with the client.
//
// The package needs only the cluster's API, so it works with `postern dev` and with `postern cluster up`.
package application

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"

	"github.com/posternhq/postern/chaos/experiment"
	"github.com/posternhq/postern/chaos/runner"
	dnsclient "github.com/posternhq/postern/dnsprop/client"
	"github.com/posternhq/postern/internal/fault"
	"github.com/posternhq/postern/internal/netx"
	"github.com/posternhq/postern/internal/vpc/vpcclient"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// Config describes a client and the cluster in which it runs.
type Config struct {
	Client experiment.Client
	Admin  adminv1.AdminClient
	// Connect opens a connection to the cluster's API, which is also a proxy into its VPCs.
	Connect func(context.Context) (net.Conn, error)
	// CA is the cluster's CA certificate, in PEM format.
	CA []byte
	// AWS has the credentials and the region for signatures.
	AWS aws.Config
	// Exec is the command `postern vpc exec`, with the flags that find the cluster.
	Exec []string
	// Environment is the environment of the user's programs.
	Environment []string
	// Progress receives a clause that says what a measurement is waiting for.
	Progress func(string)
}

// Application is a deployed application with a running client. The client outlives single experiments, so that it keeps
// its connections and cached addresses as a real client does. Only one goroutine may call the methods.
type Application struct {
	cfg   Config
	clock clock
	cache dnsclient.Cache
	place vpcclient.Placement
	// resolver looks names up without a client's cache.
	resolver *vpcclient.Proxy
	requests requestLog
	served   servedCounter
	activity activityLog
	// countingSince is when the counts of served were reset.
	countingSince time.Time
	// sending is read-locked during each request. Locking it pauses the client, unless the client is persistent.
	sending sync.RWMutex
	// healthy is the survey from before the first fault.
	healthy *survey
	// failedOver is true if the client may have cached an answer from the time of a fault.
	failedOver bool

	stop    context.CancelFunc
	running sync.WaitGroup
}

// Open starts the client, and waits until the application is healthy. The caller must call Close.
func Open(ctx context.Context, cfg Config) (*Application, error) {
	a := &Application{cfg: cfg, served: servedCounter{admin: cfg.Admin}}
	if err := a.prepare(ctx); err != nil {
		return nil, err
	}
	a.awaitSettledDNS(ctx)
	calling, stop := context.WithCancel(ctx)
	a.stop = stop
	err := a.startClient(calling)
	if err == nil {
		err = a.awaitFirstHealth(ctx)
	}
	if err != nil {
		a.Close()
		return nil, err
	}
	return a, nil
}

// prepare reads the cluster's settings, and places the client.
func (a *Application) prepare(ctx context.Context) (err error) {
	c := a.cfg.Client
	settings, err := a.cfg.Admin.GetSettings(ctx, &adminv1.GetSettingsRequest{})
	if err != nil {
		return err
	}
	if settings.GetSettings().GetAddresses() == "as-is" {
		return errors.New("recovery cannot be measured with --addresses as-is, because DNS and Route 53's endpoint checks do not follow " +
			"the health of real hosts, and the outages would hit real clients; deploy the application to `postern dev` and test it there")
	}
	if a.clock, err = readClock(ctx, a.cfg.Admin); err != nil {
		return err
	}
	if a.clock.speed == 0 {
		return errors.New("the DNS clock is frozen, so nothing can recover; run `postern dns clock --speed 1`")
	}
	faults, err := a.cfg.Admin.ListDnsFaults(ctx, &adminv1.ListDnsFaultsRequest{})
	if err != nil {
		return err
	}
	for _, f := range faults.GetFaults() {
		if f.GetOutage() != "" {
			return fmt.Errorf("the fault %q is in force; `postern fault clear` ends it", fault.Words(f))
		}
	}
	a.cache = dnsclient.OfProfile(a.clock.profile)
	if c.Cache != "" {
		if a.cache, err = dnsclient.Parse(c.Cache); err != nil {
			return err
		}
	}
	placer := &vpcclient.Placer{
		Admin:     a.cfg.Admin,
		Elsewhere: func(w vpcclient.Where) netx.Network { return vpcclient.Through(a.cfg.Connect, w) },
	}
	where := vpcclient.Where{VPC: c.From, Subnet: c.Subnet, SecurityGroups: c.SecurityGroups, Routes: c.Routes}
	if a.place, err = placer.Place(ctx, where); err != nil {
		return err
	}
	if a.resolver, err = a.newResolver(nil); err != nil {
		return err
	}
	return a.served.update(ctx)
}

// Close stops the client.
func (a *Application) Close() {
	a.stop()
	a.running.Wait()
	a.activity.remove()
}

// Client returns the client's settings. They include the URL that a command was seen to call.
func (a *Application) Client() experiment.Client { return a.cfg.Client.WithDefaults() }

// Survey returns what the healthy application depends on.
func (a *Application) Survey() *adminv1.Survey { return a.healthy.Survey }

// DNSSpeed returns how many times as fast as real time the DNS clock runs.
func (a *Application) DNSSpeed() float64 { return a.clock.speed }

// ProgramSettings returns what the steps of an experiment need to run programs in the cluster's VPCs.
func (a *Application) ProgramSettings() (inside runner.VPCAccess, environment []string) {
	return runner.VPCAccess{Command: a.cfg.Exec}, a.cfg.Environment
}

// NotCovered returns sentences about what no measurement of this application covers.
func (a *Application) NotCovered() []string {
	gaps := append([]string{"Other requests and callers, the bodies of responses, and latencies below the timeout."}, a.healthy.GetGaps()...)
	if !a.hasCommand() {
		gaps = append(gaps, "Your own client's retries and open connections. The built-in client has neither.")
	}
	if a.cfg.Client.Persistent {
		gaps = append(gaps, "Requests for which the program prints no line on standard output, for example because a thread hangs or dies.",
			"Addresses to which the program had no connection.")
	}
	if a.hasCommand() && len(a.served.routes) > 1 {
		var urls []string
		for _, r := range a.served.routes {
			urls = append(urls, r.method+" "+r.url)
		}
		gaps = append(gaps, fmt.Sprintf("The paths of URLs other than %s. The edges saw %s; sweep each.", a.cfg.Client.URL, strings.Join(urls, ", ")))
	}
	if a.clock.profile == "instant" {
		gaps = append(gaps, "DNS delays and caches, which the DNS profile instant turns off. Recovery takes longer on AWS.")
	}
	return gaps
}

func (a *Application) hasCommand() bool { return len(a.cfg.Client.Command) > 0 }

// clock converts between real time and the DNS clock.
type clock struct {
	// dns is the time that the DNS clock showed at the real time wall.
	dns, wall time.Time
	// uncertainty is the real time that reading the clock took.
	uncertainty time.Duration
	speed       float64
	profile     string
}

func readClock(ctx context.Context, admin adminv1.AdminClient) (clock, error) {
	asked := time.Now()
	response, err := admin.GetSettings(ctx, &adminv1.GetSettingsRequest{})
	return clock{
		dns:         time.Unix(0, response.GetDnsNowUnixNano()),
		wall:        time.Now(),
		uncertainty: time.Since(asked),
		speed:       response.GetSettings().GetDnsSpeed(),
		profile:     response.GetSettings().GetDnsProfile(),
	}, err
}

// scale converts a real duration to one on the DNS clock.
func (c clock) scale(d time.Duration) time.Duration { return time.Duration(float64(d) * c.speed) }

// at returns the time of the DNS clock at a real time.
func (c clock) at(wall time.Time) time.Time { return c.dns.Add(c.scale(wall.Sub(c.wall))) }

// agreesWith reports whether nobody has moved the clock, or changed its speed, before a later reading.
func (c clock) agreesWith(later clock) bool {
	tolerance := c.scale(c.uncertainty + later.uncertainty + time.Second)
	return c.speed == later.speed && c.at(later.wall).Sub(later.dns).Abs() <= tolerance
}
