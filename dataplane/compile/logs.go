package compile

import (
	"cmp"
	"strings"

	"github.com/posternhq/postern/dataplane/stagelog"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
)

// Logs says what a stage logs about its requests.
type Logs struct {
	// Access is the format of the access log, nil if the stage has none, and AccessName
	// the name of the log.
	Access     *stagelog.Format
	AccessName string
	// ExecutionName is the name of the execution log. Each method writes to it according to its LogLevel.
	ExecutionName string
}

// logsOf compiles a stage's log settings. It returns nil for a stage that logs nothing.
func logsOf(m *edgev1.Stage, canary bool) *Logs {
	access := m.GetAccessLogSettings()
	l := &Logs{
		AccessName:    logName(access.GetDestinationArn()),
		ExecutionName: "API-Gateway-Execution-Logs_" + m.GetApiId() + "/" + m.GetName(),
	}
	// As on AWS, a canary has separate logs.
	if canary {
		l.AccessName += "/Canary"
		l.ExecutionName += "/Canary"
	}
	if access.GetFormat() != "" && access.GetDestinationArn() != "" {
		l.Access = stagelog.CompileFormat(access.GetFormat())
		return l
	}
	for _, s := range m.GetMethodSettings() {
		if stagelog.LevelOf(s.GetLoggingLevel()) != stagelog.Off {
			return l
		}
	}
	return nil
}

// logName returns the name in the ARN of a log group or a delivery stream.
func logName(arn string) string {
	_, name, found := strings.Cut(arn, ":log-group:")
	if !found {
		_, name, _ = strings.Cut(arn, ":deliverystream/")
	}
	return cmp.Or(strings.TrimSuffix(name, ":*"), arn)
}

// settings returns the stage-wide method settings and the method's own overrides. own is nil if there are
// no overrides.
func (l limits) settings(r *edgev1.Route) (all, own *apigatewayv1.MethodSetting) {
	return l["*/*"], l[pathAndVerb(r.GetPath(), r.GetHttpMethod())]
}

// logging returns a method's level, and whether it logs headers and bodies.
func (l limits) logging(r *edgev1.Route) (level stagelog.Level, data bool) {
	all, own := l.settings(r)
	for _, s := range []*apigatewayv1.MethodSetting{all, own} {
		if s.GetLoggingLevel() != "" {
			level = stagelog.LevelOf(s.GetLoggingLevel())
		}
		if s != nil && s.DataTraceEnabled != nil {
			data = s.GetDataTraceEnabled()
		}
	}
	return level, data && level == stagelog.Info
}
