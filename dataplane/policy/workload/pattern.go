package workload

import (
	"fmt"
	"strings"
	"time"
)

// teams names 25 teams, each of which owns the routes of the same name.
var teams = strings.Fields(`orders billing search audit ledger catalog payments inventory reports users shipping
	metrics invoices support pricing reviews accounts partners exports media carts returns stock tax plans`)

var crawlers = strings.Fields(`Ahrefs Semrush MJ12bot DotBot PetalBot Bytespider GPTBot CCBot Baiduspider Yandex Sogou
	Exabot BLEXBot DataForSeo Scrapy crawler sqlmap Nikto masscan zgrab Nuclei HTTrack HeadlessChrome PhantomJS libwww`)

// teamOrSimilar returns a team for an even attempt, and a name that resembles a team for an odd attempt.
func (t *traffic) teamOrSimilar(attempt int) string {
	team := t.pick(teams...)
	if attempt%2 == 0 {
		return team
	}
	return t.pick(team+"2", "old-"+team, team[:len(team)-1])
}

// fillAndProbe adds the queries and the probes of a workload whose even attempts are allowed.
func (t *traffic) fillAndProbe(draw func(attempt int) call) {
	t.fill(draw)
	t.probe(draw(0))
}

// signed generates a call of a role session.
func (t *traffic) signed() call {
	c := t.through(0)
	c.principal = "arn:aws:sts::111122223333:assumed-role/application/" + t.word()
	return c
}

// blockedAgents generates workload W7, in which each statement denies the user agents that contain a crawler's name.
func blockedAgents(t *traffic) []byte {
	t.fillAndProbe(func(i int) call {
		c := t.through(0)
		system := t.pick("X11; Linux x86_64", "Windows NT 10.0; Win64; x64", "Macintosh; Intel Mac OS X 10_15_7")
		product := "Chrome"
		if i%2 == 1 {
			product = t.pick(crawlers...)
		}
		c.key = "aws:UserAgent"
		c.value = fmt.Sprintf("Mozilla/5.0 (%s) AppleWebKit/537.36 (KHTML, like Gecko) %s/%d.0.0.0 Safari/537.36",
			system, product, 110+t.IntN(30))
		return c
	})
	statements := []object{clause("Allow", "*", apiARN+"*", nil)}
	for _, name := range crawlers {
		condition := object{"StringLike": object{"aws:UserAgent": "*" + name + "*"}}
		statements = append(statements, clause("Deny", "*", apiARN+"*", condition))
	}
	return textOf(statements...)
}

// signOnRoles generates workload W8, in which each statement allows a team's single sign-on role in any account.
func signOnRoles(t *traffic) []byte {
	const role = "arn:aws:iam::%s:role/aws-reserved/sso.amazonaws.com/%s/AWSReservedSSO_%s_%s"
	t.fillAndProbe(func(i int) call {
		c := t.through(0)
		c.principal = fmt.Sprintf(role, t.pick("111122223333", "444455556666"), t.pick("eu-west-1", "us-west-2"),
			t.teamOrSimilar(i), fmt.Sprintf("%016x", t.Uint64()))
		return c
	})
	var statements []object
	for _, team := range teams {
		condition := object{"ArnLike": object{"aws:PrincipalArn": fmt.Sprintf(role, "*", "*", team, "*")}}
		statements = append(statements, clause("Allow", "*", apiARN+"*", condition))
	}
	return textOf(statements...)
}

// anyStageRoutes generates workload W9: one statement that allows 75 routes such as */GET/orders/*.
func anyStageRoutes(t *traffic) []byte {
	methods := []string{"GET", "POST", "PUT"}
	t.fillAndProbe(func(i int) call {
		c := t.through(0)
		c.path = t.pick("prod/", "beta/") + t.pick(methods...) + "/" + t.teamOrSimilar(i) + "/" + t.word()
		return c
	})
	var routes []string
	for _, team := range teams {
		for _, method := range methods {
			routes = append(routes, apiARN+"*/"+method+"/"+team+"/*")
		}
	}
	return textOf(clause("Allow", "*", routes, nil))
}

// tenantRoutes generates workload W10, in which each statement allows a route that contains the caller's tenant tag.
func tenantRoutes(t *traffic) []byte {
	t.fillAndProbe(func(i int) call {
		c := t.signed()
		c.key = "aws:PrincipalTag/tenant"
		c.value = t.word()
		route := t.teamOrSimilar(i) + "/" + c.value
		if i%4 == 1 {
			// The caller asks for another tenant's data.
			route = t.pick(teams...) + "/" + t.pick(t.word(), c.value+"0")
		}
		c.path = t.pick("prod", "beta") + "/GET/" + route + "/" + t.word()
		return c
	})
	var statements []object
	for _, team := range teams {
		statements = append(statements, clause("Allow", "*", apiARN+"*/GET/"+team+"/${aws:PrincipalTag/tenant}/*", nil))
	}
	return textOf(statements...)
}

// teamTags generates workload W11, in which each statement allows one value of a tag, in any letter case.
func teamTags(t *traffic) []byte {
	const key = "aws:PrincipalTag/team"
	t.fillAndProbe(func(i int) call {
		team := t.teamOrSimilar(i)
		c := t.signed()
		c.key = key
		c.value = t.pick(team, strings.ToUpper(team), strings.ToUpper(team[:1])+team[1:])
		return c
	})
	var statements []object
	for _, team := range teams {
		condition := object{"StringEqualsIgnoreCase": object{key: team}}
		statements = append(statements, clause("Allow", "*", apiARN+"*", condition))
	}
	return textOf(statements...)
}

// timeWindows generates workload W12, in which each statement denies calls between 01:00 and 03:00 on one day.
func timeWindows(t *traffic) []byte {
	const (
		key  = "aws:CurrentTime"
		days = 25
	)
	at := func(day, hour, minute int) string {
		return time.Date(2026, time.March, 1+day, hour, minute, 0, 0, time.UTC).Format(time.RFC3339)
	}
	t.fillAndProbe(func(i int) call {
		c := t.through(0)
		c.key = key
		c.value = at(t.IntN(days), 3, t.IntN(22*60))
		if i%2 == 1 {
			c.value = at(t.IntN(days), 1, t.IntN(2*60+1))
		}
		return c
	})
	statements := []object{clause("Allow", "*", apiARN+"*", nil)}
	for day := range days {
		condition := object{"DateGreaterThan": object{key: at(day, 1, 0)}, "DateLessThan": object{key: at(day, 3, 0)}}
		statements = append(statements, clause("Deny", "*", apiARN+"*", condition))
	}
	return textOf(statements...)
}
