package main

import (
	"bytes"
	"encoding/json"
	"go/ast"
	"go/parser"
	"go/token"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/known/emptypb"
)

// hostile is text that moves the cursor, reverses the reading direction, and begins a
// line of its own.
const hostile = "a\x1b[2J\r\u202eb\u009b\nforged: ok"

// TestOneWayToPrint checks that only cli/print.go writes human-readable text, so that no text is printed
// unescaped.
func TestOneWayToPrint(t *testing.T) {
	files, err := filepath.Glob("*.go")
	if err != nil {
		t.Fatal(err)
	}
	groups, err := filepath.Glob("*/*.go")
	if err != nil || len(groups) < 10 {
		t.Fatalf("%d files of groups, %v", len(groups), err)
	}
	set := token.NewFileSet()
	for _, name := range append(files, groups...) {
		if name == filepath.Join("cli", "print.go") || strings.HasSuffix(name, "_test.go") {
			continue
		}
		f, err := parser.ParseFile(set, name, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		ast.Inspect(f, func(n ast.Node) bool {
			call, ok := n.(*ast.SelectorExpr)
			if !ok {
				return true
			}
			if p, ok := call.X.(*ast.Ident); ok && (p.Name == "fmt" && (strings.HasPrefix(call.Sel.Name, "Fprint") || strings.HasPrefix(call.Sel.Name, "Print")) || p.Name == "io" && call.Sel.Name == "WriteString") {
				t.Errorf("%s: %s.%s prints text as it is; use those of cli/print.go", set.Position(n.Pos()), p.Name, call.Sel.Name)
			}
			return true
		})
	}
}

// hostileServer responds to every call of every service with a message that contains hostile text, and
// returns its URL. After its first response to a method, it returns no more data until again is called.
func hostileServer(t *testing.T) (url string, again func()) {
	t.Helper()
	var told sync.Map
	ln, err := (&net.ListenConfig{}).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := grpc.NewServer(grpc.UnknownServiceHandler(func(_ any, stream grpc.ServerStream) error {
		full, _ := grpc.MethodFromServerStream(stream)
		d, err := protoregistry.GlobalFiles.FindDescriptorByName(protoreflect.FullName(strings.ReplaceAll(strings.TrimPrefix(full, "/"), "/", ".")))
		if err != nil {
			return err
		}
		if err := stream.RecvMsg(&emptypb.Empty{}); err != nil {
			return err
		}
		kind, err := protoregistry.GlobalTypes.FindMessageByName(d.(protoreflect.MethodDescriptor).Output().FullName())
		if err != nil {
			return err
		}
		answer := kind.New()
		if _, already := told.LoadOrStore(full, true); !already {
			fill(answer, 0)
		}
		return stream.SendMsg(answer.Interface())
	}))
	go func() { _ = server.Serve(ln) }()
	t.Cleanup(server.Stop)
	return "http://" + ln.Addr().String(), told.Clear
}

// fill sets all fields of a message, and gives each list and map one element.
func fill(m protoreflect.Message, depth int) {
	fields := m.Descriptor().Fields()
	for i := range fields.Len() {
		f := fields.Get(i)
		one := func(f protoreflect.FieldDescriptor, made protoreflect.Value) protoreflect.Value {
			switch f.Kind() {
			case protoreflect.StringKind:
				return protoreflect.ValueOfString(hostile)
			case protoreflect.BytesKind:
				return protoreflect.ValueOfBytes([]byte(`{}`))
			case protoreflect.MessageKind:
				fill(made.Message(), depth+1)
				return made
			}
			if made.IsValid() {
				return made // in a list
			}
			return f.Default()
		}
		switch {
		case depth > 4:
		case f.IsMap():
			into := m.Mutable(f).Map()
			var made protoreflect.Value
			if f.MapValue().Kind() == protoreflect.MessageKind {
				made = into.NewValue()
			}
			if f.MapKey().Kind() == protoreflect.StringKind {
				into.Set(protoreflect.ValueOfString(hostile).MapKey(), one(f.MapValue(), made))
			}
		case f.IsList():
			into := m.Mutable(f).List()
			into.Append(one(f, into.NewElement()))
		case f.Kind() == protoreflect.MessageKind:
			m.Set(f, one(f, m.NewField(f)))
		default:
			m.Set(f, one(f, protoreflect.Value{}))
		}
	}
}

// TestHostileText runs every command that prints text from external sources. Such text must never reach the
// terminal unescaped or start a new line. JSON output preserves the text exactly.
func TestHostileText(t *testing.T) {
	dir := t.TempDir()
	api, again := hostileServer(t)
	write := func(name string, v any) string {
		t.Helper()
		text, ok := v.(string)
		if !ok {
			b, err := json.Marshal(v)
			if err != nil {
				t.Fatal(err)
			}
			text = string(b)
		}
		name = filepath.Join(dir, name)
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return name
	}
	type object = map[string]any
	statement := func(effect, value string) object {
		return object{"Sid": hostile, "Effect": effect, "Principal": "*", "Action": "*", "Resource": "*", "Condition": object{"StringEquals": object{hostile: value}}}
	}
	allow := write("allow.json", object{"Statement": statement("Allow", hostile)})
	deny := write("deny.json", object{"Statement": statement("Deny", hostile)})
	broken := write("broken.json", object{"Statement": statement(hostile, hostile)})
	request := write("request.json", object{"resource": "arn:aws:execute-api:us-east-1:123456789012:a/b/GET/" + hostile, "context": object{hostile: hostile}})
	badRequest := write("bad.json", object{"resource": "x", hostile: 1})
	config := write("config.yaml", `"a\e[2J\nforged: ok": 1`)

	clients := [][]string{
		{"status"}, {"wait", "--latest"}, {"dns", "explain", "x.example"}, {"dns", "trace"}, {"dns", "clock"}, {"dns", "advance", "5m"},
		{"admin", "peers", "list"}, {"admin", "peers", "add", hostile, "x:1"}, {"admin", "peers", "remove", hostile},
		{"admin", "places", "list"}, {"admin", "places", "remove", hostile}, {"admin", "transfer-leader"},
		{"admin", "audit"}, {"admin", "account", "list"}, {"admin", "account", "create", "x"},
		{"policy", "explain", "--decision", "0123456789"}, {"policy", "explain"}, {"policy", "diff", "--live", "a/b", allow},
	}
	files := [][]string{
		{"policy", "check", allow}, {"policy", "check", broken}, {"policy", "check", "--kind", "identity", allow}, {"policy", "check", hostile},
		{"policy", "eval", "--policy", allow, "--request", request}, {"policy", "eval", "--policy", deny, "--request", request},
		{"policy", "eval", "--policy", broken, "--request", request}, {"policy", "eval", "--policy", allow, "--request", badRequest},
		{"policy", "explain", "--policy", deny, "--request", request}, {"policy", "diff", deny, allow}, {"policy", "diff", allow, deny},
		{"policy", "bench", "--duration", "1ms", "--policy", allow, "--request", request}, {"policy", "template", "source-vpc"},
		{hostile}, {"status", "--api", hostile}, {"status", "--config", config}, {"status", "--" + hostile}, {"dns", "simulate", "--fault", hostile},
		{"vpc", "exec", "--api", api, hostile, "--", hostile}, {"admin", "certificate", "edge", hostile, "--data", dir, "--out", filepath.Join(dir, "out")},
	}
	run1 := func(args ...string) (stdout, stderr string) {
		again()
		var out, errs bytes.Buffer
		_ = run(t.Context(), args, &out, &errs)
		return out.String(), errs.String()
	}
	for i := range clients {
		clients[i] = append(clients[i], "--api", api)
	}
	for _, args := range slices.Concat(clients, files) {
		stdout, stderr := run1(args...)
		if stdout+stderr == "" {
			t.Errorf("%q prints nothing", args)
		}
		for line := range strings.Lines(stdout + stderr) {
			line = strings.TrimSuffix(line, "\n")
			if strings.HasPrefix(line, "forged") {
				t.Errorf("%q prints a line that is not its own: %q", args, line)
			}
			if strings.ContainsFunc(line, func(r rune) bool { return r < ' ' || r == 0x7f || r == '\u009b' || r == '\u202e' || r == '\ufffd' }) {
				t.Errorf("%q prints what a terminal obeys: %q", args, line)
			}
		}
	}

	stdout, stderr := run1("policy", "eval", "-o", "json", "--policy", deny, "--request", request)
	var answer struct{ Sid string }
	if err := json.Unmarshal([]byte(stdout), &answer); err != nil || answer.Sid != hostile {
		t.Errorf("JSON: %q, %v, %s", stdout, err, stderr)
	}
}
