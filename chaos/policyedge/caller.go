package policyedge

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/http"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"

	"github.com/posternhq/postern/chaos/traffic"
	"github.com/posternhq/postern/dataplane/policy"
	"github.com/posternhq/postern/internal/aws/organization"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	iamv1 "github.com/posternhq/postern/proto/postern/iam/v1"
	stsv1 "github.com/posternhq/postern/proto/postern/sts/v1"
)

const sessionSeconds int32 = 12 * 60 * 60

const (
	tagPrefix    = "aws:principaltag/"
	callerPolicy = `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":"*","Resource":"*"}}`
	trustPolicy  = `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Principal":{"AWS":"*"},"Action":"sts:*"}}`
)

// chooseCaller completes c.seen with a caller that gets the wanted decisions, and returns the function that signs for that
// caller. The function is nil for an anonymous call.
//
// The wanted caller may be impossible, such as a root user with tags, or an account in a second organization. A role in
// the same account, or else in a new account, then takes its place.
func (l *lab) chooseCaller(ctx context.Context, c *call) (func(*http.Request) error, error) {
	tags := map[string]string{}
	for key, values := range c.wanted.Context {
		if name, isTag := strings.CutPrefix(key, tagPrefix); isTag && len(values) > 0 {
			tags[name] = values[0]
		}
	}
	org := cmp.Or(c.value("aws:principalorgpaths"), c.value("aws:principalorgid"))
	account := c.value("aws:principalaccount")
	if cmp.Or(c.wanted.Principal, c.value("aws:principalarn"), org, account) == "" && len(tags) == 0 {
		return nil, l.adopt(c, c.seen)
	}
	if p, err := policy.ParsePrincipal(c.wanted.Principal); err == nil {
		account = cmp.Or(account, p.Account)
	}
	newAccount := digitsFor(org)[:12]
	candidates := []string{
		c.value("aws:principalarn"),
		c.wanted.Principal,
		"arn:aws:iam::" + account + ":role/bench",
		"arn:aws:iam::" + newAccount + ":role/bench",
	}
	if account == c.stage.account && slices.Contains(c.effects, policy.Silent) {
		// In the API's account, the caller's own policy would override an implicit denial.
		candidates = slices.Insert(candidates, 0, strings.Replace(c.wanted.Principal, account, newAccount, 1))
	}
	var obstacle error
	for _, candidate := range candidates {
		p, err := policy.ParsePrincipal(completeARN(candidate))
		if err != nil {
			continue
		}
		p.Tags = tags
		key, err := l.tryCaller(ctx, c, p, org)
		if err == nil {
			provider := aws.CredentialsProviderFunc(func(context.Context) (aws.Credentials, error) { return key, nil })
			return traffic.Signer(aws.Config{Region: c.stage.region, Credentials: provider}, nil), nil
		}
		obstacle = cmp.Or(obstacle, err)
	}
	return nil, obstacle
}

// completeARN fills in the account and the parts of a path that a generated request leaves too short for IAM.
func completeARN(caller string) string {
	const accountPart = 4
	parts := strings.Split(strings.ReplaceAll(caller, "//", "/bench/"), ":")
	if len(parts) > accountPart {
		parts[accountPart] = (parts[accountPart] + "444455556666")[:12]
	}
	return strings.Join(parts, ":")
}

// tryCaller creates a caller, and adopts it for a call if it gets the wanted decisions.
func (l *lab) tryCaller(ctx context.Context, c *call, p *policy.Principal, org string) (key aws.Credentials, err error) {
	ctx = asAccount(ctx, p.Account, c.stage.region)
	seen := &policy.Query{Principal: p.ARN, Resource: c.seen.Resource, Context: maps.Clone(c.seen.Context)}
	switch {
	case p.Type == policy.TypeAssumedRole:
		key, err = l.createSession(ctx, p, seen)
	case p.Type == policy.TypeUser, p.Type == policy.TypeAccount && len(p.Tags) == 0:
		key, err = l.createUser(ctx, p)
	default:
		return key, fmt.Errorf("the benchmark cannot sign as %s", p.ARN)
	}
	if err != nil {
		return key, explain("create the caller "+p.ARN, err)
	}
	for name, value := range p.Tags {
		seen.Context[tagPrefix+name] = policy.Values{value}
	}
	membership, settled := l.organizations[p.Account]
	if !settled && org != "" {
		// With an invalid ID, the account joins no organization, and adopt decides whether that matters.
		membership, _ = organization.Parse(p.Account, org)
	}
	if membership != "" {
		seen.Context["aws:principalorgid"] = policy.Values{membership.ID()}
		seen.Context["aws:principalorgpaths"] = policy.Values{string(membership)}
	}
	if err := l.adopt(c, seen); err != nil {
		return key, err
	}
	l.organizations[p.Account] = membership
	if !settled && membership != "" {
		settings := &adminv1.Settings{Organizations: map[string]string{p.Account: string(membership)}}
		_, err = l.admin.UpdateSettings(ctx, &adminv1.UpdateSettingsRequest{Settings: settings})
	}
	return key, err
}

// splitName returns the path and the name in the ARN of a user or a role.
func splitName(arn string) (directory, name string) {
	_, rest, _ := strings.Cut(arn, "/")
	return path.Split("/" + rest)
}

// createUser returns an access key of an IAM user or a root user.
func (l *lab) createUser(ctx context.Context, p *policy.Principal) (aws.Credentials, error) {
	id := fmt.Sprint(p.ARN, p.Tags)
	if key, exists := l.userKeys[id]; exists {
		return key, nil
	}
	iam := iamv1.NewIAMClient(l.conn)
	user := &iamv1.CreateUserRequest{}
	if p.Type == policy.TypeUser {
		directory, name := splitName(p.ARN)
		user.Path = &directory
		user.UserName = &name
		for key, value := range p.Tags {
			user.Tags = append(user.Tags, &iamv1.Tag{Key: &key, Value: &value})
		}
		if _, err := iam.CreateUser(ctx, user); err != nil {
			return aws.Credentials{}, err
		}
		grant := &iamv1.PutUserPolicyRequest{UserName: &name, PolicyName: new("all"), PolicyDocument: new(callerPolicy)}
		if _, err := iam.PutUserPolicy(ctx, grant); err != nil {
			return aws.Credentials{}, err
		}
	}
	created, err := iam.CreateAccessKey(ctx, &iamv1.CreateAccessKeyRequest{UserName: user.UserName})
	if err != nil {
		return aws.Credentials{}, err
	}
	key := created.GetAccessKey()
	l.userKeys[id] = aws.Credentials{AccessKeyID: key.GetAccessKeyId(), SecretAccessKey: key.GetSecretAccessKey()}
	return l.userKeys[id], nil
}

// createRole creates a role unless its name is taken, and returns the ARN of the role with that name.
func (l *lab) createRole(ctx context.Context, arn string) (string, error) {
	iam := iamv1.NewIAMClient(l.conn)
	directory, name := splitName(arn)
	if found, err := iam.GetRole(ctx, &iamv1.GetRoleRequest{RoleName: &name}); err == nil {
		return found.GetRole().GetArn(), nil
	}
	created, err := iam.CreateRole(ctx, &iamv1.CreateRoleRequest{
		Path:                     &directory,
		RoleName:                 &name,
		AssumeRolePolicyDocument: new(trustPolicy),
		MaxSessionDuration:       new(sessionSeconds),
	})
	if err != nil {
		return "", err
	}
	grant := &iamv1.PutRolePolicyRequest{RoleName: &name, PolicyName: new("all"), PolicyDocument: new(callerPolicy)}
	_, err = iam.PutRolePolicy(ctx, grant)
	return created.GetRole().GetArn(), err
}

// createNamed creates the roles or the users in the policies' Principal elements, because an API refuses a policy that
// names a missing principal. It ignores errors: the principal usually exists, and otherwise the deployment names it.
func (l *lab) createNamed(ctx context.Context, kind policy.PrincipalType) {
	var named []string
	for _, s := range l.subjects {
		doc := s.program.Document()
		for i := range doc.Statements() {
			named = append(named, doc.View(i).Principal.Exact...)
		}
	}
	for _, arn := range named {
		p, err := policy.ParsePrincipal(arn)
		if err != nil || p.Type != kind {
			continue
		}
		owner := asAccount(ctx, p.Account, "us-east-1")
		if kind == policy.TypeUser {
			_, _ = l.createUser(owner, p)
		} else {
			_, _ = l.createRole(owner, p.RoleARN)
		}
	}
}

// createSession returns the credentials of a new session of a role, and describes the session in seen.
func (l *lab) createSession(ctx context.Context, p *policy.Principal, seen *policy.Query) (aws.Credentials, error) {
	role, err := l.createRole(ctx, p.RoleARN)
	if err != nil {
		return aws.Credentials{}, err
	}
	request := &stsv1.AssumeRoleRequest{RoleArn: &role, RoleSessionName: new("bench"), DurationSeconds: new(sessionSeconds)}
	// IAM requires two characters in a session's name.
	if session := path.Base(p.ARN); p.ARN != p.RoleARN && len(session) >= 2 {
		request.RoleSessionName = &session
	}
	for key, value := range p.Tags {
		request.Tags = append(request.Tags, &stsv1.Tag{Key: &key, Value: &value})
	}
	session, err := stsv1.NewSTSClient(l.conn).AssumeRole(ctx, request)
	if err != nil {
		return aws.Credentials{}, err
	}
	seen.Principal = session.GetAssumedRoleUser().GetArn()
	seen.Context["aws:principalarn"] = policy.Values{role}
	seen.Context["aws:userid"] = policy.Values{session.GetAssumedRoleUser().GetAssumedRoleId()}
	seen.Context["aws:multifactorauthpresent"] = policy.Values{"false"}
	seen.Context["aws:tokenissuetime"] = policy.Values{time.Now().UTC().Format(time.RFC3339)}
	key := session.GetCredentials()
	return aws.Credentials{
		AccessKeyID:     key.GetAccessKeyId(),
		SecretAccessKey: key.GetSecretAccessKey(),
		SessionToken:    key.GetSessionToken(),
	}, nil
}
