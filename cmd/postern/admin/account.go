package admin

import (
	"context"
	"strconv"
	"time"

	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"

	"github.com/posternhq/postern/cmd/postern/cli"
)

type accountCmd struct {
	List   accountListCmd   `cmd:"" default:"withargs" help:"List the accounts, with their numbers of users, roles and policies."`
	Create accountCreateCmd `cmd:"" help:"Create an account and the access key of its root user."`
}

type accountJSON struct {
	ID             string `json:"id"`
	Alias          string `json:"alias,omitempty"`
	Created        string `json:"created,omitempty"`
	RootAccessKeys uint32 `json:"root_access_keys"`
	Users          uint32 `json:"users"`
	Roles          uint32 `json:"roles"`
	Policies       uint32 `json:"policies"`
}

func newAccountJSON(a *adminv1.Account) accountJSON {
	out := accountJSON{
		ID: a.GetId(), Alias: a.GetAlias(), RootAccessKeys: a.GetRootAccessKeys(),
		Users: a.GetUsers(), Roles: a.GetRoles(), Policies: a.GetPolicies(),
	}
	if a.GetCreatedAt() != 0 {
		out.Created = cli.Timestamp(time.Unix(a.GetCreatedAt(), 0))
	}
	return out
}

type accountCreateCmd struct {
	cli.Client
	Name string `arg:"" optional:"" help:"Alias of the account: 3 to 63 lower-case letters, digits and hyphens."`
	ID   string `name:"id" help:"Account id of 12 digits; random by default." placeholder:"ID"`
}

// Help is shown by postern admin account create --help.
func (accountCreateCmd) Help() string {
	return `Give a name, an id, or both. The secret access key is printed only once. If the account already has a root access key, the
command fails.

Examples:
  postern admin account create team-a
  eval "$(postern admin account create team-a --id 111122223333 -o json |
    jq -r '"export AWS_ACCESS_KEY_ID=\(.access_key_id) AWS_SECRET_ACCESS_KEY=\(.secret_access_key)"')"`
}

func (c *accountCreateCmd) Run(ctx context.Context, g *cli.Globals) error {
	if c.Name == "" && c.ID == "" {
		return cli.Usagef("admin account create: a name or --id must be given")
	}
	made, err := cli.Call(ctx, &c.Client, adminv1.AdminClient.CreateAccount, &adminv1.CreateAccountRequest{Id: c.ID, Alias: c.Name})
	if err != nil {
		return err
	}
	if g.Output == "json" {
		cli.JSON(g.Stdout, struct {
			Account   accountJSON `json:"account"`
			AccessKey string      `json:"access_key_id"`
			Secret    string      `json:"secret_access_key"`
		}{newAccountJSON(made.GetAccount()), made.GetAccessKeyId(), made.GetSecretAccessKey()})
		return nil
	}
	cli.Fprintf(g.Stdout, "account            %s %s\n", made.GetAccount().GetId(), made.GetAccount().GetAlias())
	cli.Fprintf(g.Stdout, "access key id      %s\n", made.GetAccessKeyId())
	cli.Fprintf(g.Stdout, "secret access key  %s\n", made.GetSecretAccessKey())
	cli.Fprintln(g.Stdout, "Store the secret access key: it is not shown again.")
	return nil
}

type accountListCmd struct{ cli.Client }

// Help is shown by postern admin account list --help.
func (accountListCmd) Help() string { return "Example:\n  postern admin account list -o json" }

func (c *accountListCmd) Run(ctx context.Context, g *cli.Globals) error {
	answer, err := cli.Call(ctx, &c.Client, adminv1.AdminClient.ListAccounts, &adminv1.ListAccountsRequest{})
	if err != nil {
		return err
	}
	if g.Output == "json" {
		out := []accountJSON{}
		for _, a := range answer.GetAccounts() {
			out = append(out, newAccountJSON(a))
		}
		cli.JSON(g.Stdout, map[string]any{"accounts": out})
		return nil
	}
	number := func(n uint32) string { return strconv.FormatUint(uint64(n), 10) }
	rows := [][]string{{"ACCOUNT", "ALIAS", "CREATED", "ROOT KEYS", "USERS", "ROLES", "POLICIES"}}
	for _, a := range answer.GetAccounts() {
		row := newAccountJSON(a)
		rows = append(rows, []string{
			row.ID,
			row.Alias,
			row.Created,
			number(row.RootAccessKeys),
			number(row.Users),
			number(row.Roles),
			number(row.Policies),
		})
	}
	cli.Table(g.Stdout, rows)
	return nil
}
