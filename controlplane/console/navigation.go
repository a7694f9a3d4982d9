package console

import "strings"

// menuGroup is a group of links in the navigation.
type menuGroup struct {
	Title string
	Items []menuItem
}

// menuItem is a link in the navigation.
type menuItem struct {
	Title string
	// Path is the path below Prefix. also lists other first path segments of the pages that belong to the item.
	Path string
	also []string
}

var menu = []menuGroup{
	{Items: []menuItem{
		{Title: "Overview"},
		{Title: "Network map", Path: "map"},
		{Title: "Why?", Path: "why"},
	}},
	{Title: "API Gateway", Items: []menuItem{
		{Title: "APIs", Path: "apis", also: []string{"import", "create-api"}},
		{Title: "Domain names", Path: "domains"},
		{Title: "VPC links", Path: "vpc-links"},
		{Title: "Usage plans", Path: "usage-plans"},
		{Title: "API keys", Path: "api-keys"},
	}},
	{Title: "Resources", Items: []menuItem{
		{Title: "VPCs", Path: "network", also: []string{"vpcs", "endpoints"}},
		{Title: "Stacks", Path: "stacks"},
		{Title: "Functions", Path: "functions"},
		{Title: "Hosted zones", Path: "zones"},
		{Title: "Roles", Path: "roles"},
	}},
	{Title: "Postern", Items: []menuItem{
		{Title: "Propagation", Path: "changes"},
		{Title: "Cluster", Path: "cluster", also: []string{"experiment"}},
	}},
}

// Menu returns the links of the navigation.
func (frame) Menu() []menuGroup { return menu }

// In reports whether the page belongs to an item of the navigation.
func (f frame) In(item menuItem) bool {
	first, _, _ := strings.Cut(strings.TrimPrefix(f.r.URL.Path, Prefix), "/")
	for _, segment := range item.also {
		if segment == first {
			return true
		}
	}
	return first == item.Path
}
