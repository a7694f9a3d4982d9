package console

import (
	"cmp"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/posternhq/postern/controlplane/diagnose/access"
	"github.com/posternhq/postern/internal/display/progress"
	"github.com/posternhq/postern/internal/display/wording"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
)

// Every cell of the access table costs dry runs at the edges, so a page has few rows and columns.
const (
	accessAPIs = 10
	accessVPCs = 5
)

// accessPage is the data of the table that shows which VPC can call which API.
type accessPage struct {
	Search             string
	Callers            []accessColumn
	Rows               []accessRow
	APIPages, VPCPages accessPager
	// RemotePages describes the columns of other regions and accounts, which only a checked table has.
	RemotePages accessPager
	// Omitted lists sentences that say what the check and the table have left out.
	Omitted []string
	// CheckURL is the URL of the same page with its cells filled in. It is empty if they are filled in.
	CheckURL string
	// Denied is set if the user's policies prevented the check of a cell.
	Denied bool
}

// accessColumn is a caller. Its URL is empty if the map cannot trace the caller's requests.
type accessColumn struct {
	ref
	// Scope names the region or the account of a remote VPC.
	Scope string
}

type accessRow struct {
	id  string
	API ref
	// Coverage counts the methods and stages that the cells cover.
	Coverage string
	Cells    []accessCell
}

type accessCell struct {
	// URL is empty if the map cannot trace the request.
	URL string
	// Result is nil until the cell is checked.
	Result *accessResult
}

// accessResult is the content of a cell.
type accessResult struct {
	Verdict mapVerdict
	// Hint gives the reason or an example, or says what was left out.
	Hint string
}

// accessPager describes the rows or the columns on one page. First and Last count from 1.
type accessPager struct {
	Noun               string
	First, Last, Total int
	Previous, Next     string
}

func newAccessColumn(id, name string) accessColumn {
	return accessColumn{ref: ref{Label: cmp.Or(name, id), ID: id, URL: mapURL(url.Values{"focus": {id}})}}
}

// accessWindow returns the items on the page that a query parameter selects.
func accessWindow[T any](items []T, size int, noun, parameter string, query url.Values) ([]T, accessPager) {
	last := max(1, (len(items)+size-1)/size)
	// An invalid number selects the first page.
	number, _ := strconv.Atoi(query.Get(parameter))
	number = min(max(number, 1), last)
	link := func(n int) string {
		if n < 1 || n > last {
			return ""
		}
		q := maps.Clone(query)
		q.Set(parameter, strconv.Itoa(n))
		return Prefix + "map/access?" + q.Encode()
	}
	start := (number - 1) * size
	end := min(start+size, len(items))
	return items[start:end], accessPager{noun, start + 1, end, len(items), link(number - 1), link(number + 1)}
}

// accessTable shows which VPC can call which API. The cells are filled in only if the query contains check. htmx
// requests that version as soon as the page has loaded, and a link leads to it without JavaScript.
func (v *visit) accessTable() error {
	var apis []*apigatewayv1.RestApi
	var found *ec2v1.DescribeVpcsResponse
	err := v.gather(storing(&apis, v.allAPIs), storing(&found, func() (*ec2v1.DescribeVpcsResponse, error) {
		return v.ec2.DescribeVpcs(v.ctx, &ec2v1.DescribeVpcsRequest{})
	}))
	if err != nil {
		return err
	}
	if len(apis) == 0 {
		v.lookForAPIsElsewhere()
	}
	query := v.r.URL.Query()
	page := &accessPage{Search: strings.TrimSpace(query.Get("q"))}
	apis = slices.DeleteFunc(apis, func(api *apigatewayv1.RestApi) bool {
		return !strings.Contains(strings.ToLower(api.GetName()+" "+api.GetId()), strings.ToLower(page.Search))
	})
	var vpcs []accessColumn
	for _, vpc := range found.GetVpcs() {
		id := vpc.GetVpcId()
		vpcs = append(vpcs, newAccessColumn(id, vpcName(vpc)))
	}
	slices.SortStableFunc(vpcs, func(a, b accessColumn) int {
		return strings.Compare(strings.ToLower(a.Label), strings.ToLower(b.Label))
	})
	apis, page.APIPages = accessWindow(apis, accessAPIs, "APIs", "apis", query)
	vpcs, page.VPCPages = accessWindow(vpcs, accessVPCs, "VPCs", "vpcs", query)
	for _, api := range apis {
		page.Rows = append(page.Rows, accessRow{id: api.GetId(), API: apiRef(api.GetId(), api.GetName())})
	}
	checked := &adminv1.CheckResponse{}
	if !query.Has("check") {
		query.Set("check", "1")
		page.CheckURL = Prefix + "map/access?" + query.Encode()
	} else if checked, err = v.checkAccess(page.Rows); err != nil {
		if err := v.without(err); err != nil {
			return err
		}
		page.Denied = true
	}
	remote, blocked := v.remoteColumns(checked)
	remote, page.RemotePages = accessWindow(remote, accessVPCs, "remote VPCs", "remote", query)
	page.Callers = slices.Concat(vpcs, remote, []accessColumn{newAccessColumn(internetID, "Internet")})
	page.Omitted = checked.GetScope()
	if len(blocked) > 0 {
		page.Omitted = append(page.Omitted, fmt.Sprintf("%s of other regions or accounts that can call none of these APIs: %s.",
			wording.Counted(len(blocked), "VPC"), progress.Names(blocked, accessVPCs)))
	}
	page.addCells(checked.GetApis())
	return v.show("mapaccess", frame{
		Title:  "Which VPC can call which API",
		Crumbs: []ref{{Label: "Network map", URL: Prefix + "map"}},
		Data:   page,
	})
}

// checkAccess checks the rows' APIs, and merges the pages of the result. After an error, the result is incomplete.
func (v *visit) checkAccess(rows []accessRow) (*adminv1.CheckResponse, error) {
	request := &adminv1.CheckRequest{}
	for _, row := range rows {
		request.ApiIds = append(request.ApiIds, row.id)
	}
	all := &adminv1.CheckResponse{}
	for more := len(rows) > 0; more; more = request.GetPageToken() != "" {
		response, err := v.admin.Check(v.ctx, request)
		if err != nil {
			return all, err
		}
		all.Apis = append(all.Apis, response.GetApis()...)
		all.Networks = response.GetNetworks()
		all.Scope = appendDistinct(all.Scope, response.GetScope()...)
		request.PageToken = response.GetNextPageToken()
	}
	return all, nil
}

// remoteColumns returns a column for each VPC of another region or account that may be able to call one of the checked
// APIs. The result blocked names the other remote VPCs.
func (v *visit) remoteColumns(checked *adminv1.CheckResponse) (columns []accessColumn, blocked []string) {
	open := map[string]bool{}
	for _, api := range checked.GetApis() {
		for _, n := range api.GetNetworks() {
			if verdict := access.Verdict(n.GetVerdict()); verdict != access.Blocked && verdict != access.Undeployed {
				open[n.GetNetwork()] = true
			}
		}
	}
	for _, n := range checked.GetNetworks() {
		scope := Scope{n.GetAccount(), n.GetRegion()}
		if scope == (Scope{v.User.Account, v.User.Region}) {
			continue
		}
		column := newAccessColumn(n.GetId(), n.GetLabel())
		column.Scope = v.User.describe(scope)
		if !v.mayEnter(scope.Account) {
			// The operator's check covers all accounts, but single traces start only in the user's own.
			column.URL = ""
		}
		if open[n.GetId()] {
			columns = append(columns, column)
		} else {
			blocked = append(blocked, inSentence(column.Label, "")+" ("+column.Scope+")")
		}
	}
	return columns, blocked
}

// addCells gives each row its cells, and fills in those of the checked APIs.
func (p *accessPage) addCells(checked []*adminv1.CheckedApi) {
	for i := range p.Rows {
		row := &p.Rows[i]
		row.Cells = make([]accessCell, len(p.Callers))
		for j, caller := range p.Callers {
			if caller.URL != "" {
				row.Cells[j].URL = mapURL(url.Values{"from": {caller.ID}, "api": {row.id}})
			}
		}
		if j := slices.IndexFunc(checked, func(api *adminv1.CheckedApi) bool { return api.GetId() == row.id }); j >= 0 {
			row.fill(checked[j], p.Callers)
		}
	}
}

// fill fills in the row's cells, and links each to the request that explains its result.
func (r *accessRow) fill(api *adminv1.CheckedApi, callers []accessColumn) {
	var methods []string
	for _, stage := range api.GetStages() {
		methods = appendDistinct(methods, stage.GetMethods()...)
	}
	r.Coverage = wording.Counted(len(methods), "method") + " in " + wording.Counted(len(api.GetStages()), "stage")
	for _, network := range api.GetNetworks() {
		i := slices.IndexFunc(callers, func(c accessColumn) bool { return c.ID == network.GetNetwork() })
		if i < 0 {
			continue
		}
		r.Cells[i].Result = &accessResult{Verdict: verdicts[access.Verdict(network.GetVerdict())], Hint: network.GetHint()}
		if network.GetStage() == "" || r.Cells[i].URL == "" {
			continue
		}
		query := url.Values{"stage": {network.GetStage()}, "name": {network.GetHost()}, "group": network.GetSecurityGroups()}
		if network.GetMethod() != "" {
			query.Set("method", network.GetMethod())
		}
		if network.GetSubnet() != "" {
			query.Set("subnet", network.GetSubnet())
		}
		if network.GetNewSecurityGroup() {
			query.Set("new-group", "1")
		}
		r.Cells[i].URL += "&" + query.Encode()
	}
}
