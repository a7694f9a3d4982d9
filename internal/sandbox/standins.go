package sandbox

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/signal"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"github.com/posternhq/postern/internal/sandbox/standin"
)

// providerWord is the file name of the AWS provider, and the shim's argument that starts the proxy in its place.
const providerWord = "terraform-provider-aws"

func (l *layout) standInRecords() standin.Store { return standin.Store(l.path("stand-ins")) }

// installProxy makes this call start the proxy of package standin in place of the AWS provider, where that is possible.
func (t *terraform) installProxy() error {
	source, program := t.findProvider()
	if !t.UsesStandIns || program == "" || runtime.GOOS == "windows" {
		return nil
	}
	c, err := t.loadConfiguration()
	if err != nil {
		return err
	}
	config, err := json.Marshal(standin.Config{Provider: program, Records: t.standInRecords(), SecretKeys: c.secretKeys()})
	if err != nil {
		return err
	}
	dir := t.record("proxies", t.dir)
	settings := filepath.Join(dir, "settings.tfrc")
	t.hasProxy = true
	t.env["TF_CLI_CONFIG_FILE"] = settings
	// The sockets need no TLS, because only the user can enter the sandbox's directory.
	t.env["TF_DISABLE_PLUGIN_TLS"] = "1"
	t.env["PLUGIN_UNIX_SOCKET_DIR"] = t.path("tmp")
	return errors.Join(
		writeScript(filepath.Join(dir, providerWord), launch(append(t.shimCommand(providerWord), string(config))...)),
		writeFile(settings, fmt.Sprintf("provider_installation {\n  dev_overrides {\n    %q = %q\n  }\n}\n", source, dir)),
	)
}

// findProvider returns the source address and the program of the AWS provider that init has selected, or empty strings.
func (t *terraform) findProvider() (source, program string) {
	// A configuration without providers has no lock file.
	locks, _ := readBlocks(filepath.Join(t.dir, ".terraform.lock.hcl"))
	for _, b := range locks {
		if b.Type != "provider" || !strings.HasSuffix(b.Labels[0], "/hashicorp/aws") {
			continue
		}
		dir := filepath.Join(t.dir, ".terraform", "providers", b.Labels[0], b.constant("version"))
		for _, platform := range []string{runtime.GOOS + "_" + runtime.GOARCH, runtime.GOOS + "_*"} {
			if found, _ := fs.Glob(os.DirFS(dir), platform+"/"+providerWord+"*"); len(found) > 0 {
				return b.Labels[0], filepath.Join(dir, found[0])
			}
		}
	}
	return "", ""
}

// serveProxy runs the proxy with a standin.Config in JSON.
func serveProxy(ctx context.Context, encoded string) error {
	var config standin.Config
	if err := json.Unmarshal([]byte(encoded), &config); err != nil {
		return err
	}
	// Terraform stops its providers itself.
	signal.Ignore(os.Interrupt)
	return standin.Serve(ctx, config, os.Stdout)
}

func (t *terraform) loadConfiguration() (c configuration, err error) {
	dirs, err := t.moduleDirectories()
	if err == nil {
		_, err = c.load(dirs, "", nil)
	}
	return c, err
}

// StandIns describes what was made up so that Terraform could continue.
type StandIns struct {
	Resources  []StandIn
	Dependents []Dependent
	// Errors lists the errors that any stand-in has absorbed, even if it was destroyed later.
	Errors []string
}

// StandIn is an instance of a resource or a data source that exists only in Terraform's state.
type StandIn struct {
	// Address has no keys of instances.
	Address string
	standin.Record
}

// Dependent is a real resource whose arguments may be computed from made-up values.
type Dependent struct {
	Address, Type string
	Inputs        []Input
	// Instances contains the attributes of each instance. It is empty if Terraform has created none.
	Instances []map[string]any
}

// Input is a made-up attribute of a stand-in that reaches an argument.
type Input struct {
	Argument, StandIn, Attribute string
	// IsScrambled is true if the value passes a comparison, or a function such as sha256.
	IsScrambled bool
}

// StandIns returns the stand-ins in the states that the command has left.
func (s *Sandbox) StandIns() (all StandIns, err error) {
	records, err := s.standInRecords().All()
	if err != nil {
		return all, err
	}
	for _, r := range records {
		all.Errors = append(all.Errors, r.Errors...)
	}
	states, err := readRecords[StandIns](s.path("states"))
	for _, state := range states {
		all.Resources = append(all.Resources, state.Resources...)
		all.Dependents = append(all.Dependents, state.Dependents...)
	}
	return all, err
}

// recordStandIns examines the state after a call. A script may delete the directory before it exits.
func (t *terraform) recordStandIns() error {
	selected, _ := os.ReadFile(filepath.Join(t.dir, ".terraform", "environment"))
	file := filepath.Join(t.dir, "terraform.tfstate")
	if name := cmp.Or(t.env["TF_WORKSPACE"], strings.TrimSpace(string(selected)), "default"); name != "default" {
		file = filepath.Join(t.dir, "terraform.tfstate.d", name, "terraform.tfstate")
	}
	var state struct {
		Lineage   string
		Resources []struct {
			Module, Mode, Type, Name string
			Instances                []struct{ Attributes map[string]any }
		}
	}
	text, err := os.ReadFile(file)
	if len(text) == 0 {
		return ignoreUnreadable(err)
	}
	if err := json.Unmarshal(text, &state); err != nil {
		return err
	}
	var found StandIns
	instances := map[string][]map[string]any{}
	for _, r := range state.Resources {
		if r.Mode == "data" {
			r.Type = standin.DataPrefix + r.Type
		}
		address := strings.TrimPrefix(instanceKey().ReplaceAllString(r.Module, "")+"."+r.Type+"."+r.Name, ".")
		for _, instance := range r.Instances {
			record, err := t.standInRecords().Find(r.Type, instance.Attributes)
			if err != nil {
				return err
			}
			if record == nil {
				instances[address] = append(instances[address], instance.Attributes)
			} else {
				found.Resources = append(found.Resources, StandIn{Address: address, Record: *record})
			}
		}
	}
	c, err := t.loadConfiguration()
	if err != nil {
		return err
	}
	found.Dependents = c.dependents(found.Resources, instances)
	if text, err = json.Marshal(found); err != nil {
		return err
	}
	return writeFile(t.record("states", file+state.Lineage), string(text))
}

// dependents returns the resources that made-up values reach. instances contains the real instances by address.
func (c configuration) dependents(standIns []StandIn, instances map[string][]map[string]any) (all []Dependent) {
	madeUp := map[string][]string{}
	for _, s := range standIns {
		madeUp[s.Address] = append(madeUp[s.Address], s.MadeUp...)
	}
	for _, d := range c {
		_, isStandIn := madeUp[d.address]
		if !strings.HasPrefix(d.kind, "aws") || isStandIn && instances[d.address] == nil {
			continue
		}
		dependent := Dependent{Address: d.address, Type: d.kind, Instances: instances[d.address]}
		for owner := d; owner != nil; owner = owner.module.call {
			for _, argument := range slices.Sorted(maps.Keys(owner.arguments)) {
				if isRepetition(argument) || owner == d && dependent.Instances != nil {
					dependent.Inputs = append(dependent.Inputs, owner.inputsOf(argument, madeUp)...)
				}
			}
		}
		if dependent.Inputs != nil {
			all = append(all, dependent)
		}
	}
	return all
}

func isRepetition(argument string) bool { return argument == "count" || argument == "for_each" }

func (d *definition) inputsOf(argument string, madeUp map[string][]string) (inputs []Input) {
	o := d.originsOf(argument)
	for _, u := range o.uses {
		// Terraform chooses the instances before it creates resources, so only a data source can affect them.
		if isRepetition(argument) && !strings.HasPrefix(u.kind, standin.DataPrefix) {
			continue
		}
		for _, attribute := range madeUp[u.address] {
			input := Input{Argument: argument, StandIn: u.address, Attribute: attribute, IsScrambled: u.isScrambled}
			if o.reads(u, attribute) && !slices.Contains(inputs, input) {
				inputs = append(inputs, input)
			}
		}
	}
	return inputs
}
