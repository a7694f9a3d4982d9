// Package partition knows what differs between the partitions of AWS: the prefix of
// ARNs, the suffix of DNS names, and the names of endpoint services. Everything that
// writes or reads such a name takes it from here.
//
// It is pure and does not allocate to find a partition.
package partition

import "strings"

// Partition is a group of regions with accounts and names of its own.
type Partition struct {
	// ID is the second part of every ARN.
	ID string
	// DNSSuffix ends the host names of services.
	DNSSuffix string
	// servicePrefix begins the names of endpoint services.
	servicePrefix string
}

// regions maps prefixes of region names to AWS partitions. A region that matches no prefix belongs to the
// partition "aws".
var regions = []struct {
	prefix string
	Partition
}{
	{"cn-", Partition{"aws-cn", "amazonaws.com.cn", "cn.com.amazonaws"}},
	{"us-gov-", Partition{"aws-us-gov", "amazonaws.com", "com.amazonaws"}},
	{"eusc-", Partition{"aws-eusc", "amazonaws.eu", "eu.amazonaws"}},
	{"us-iso-", Partition{"aws-iso", "c2s.ic.gov", "gov.ic.c2s"}},
	{"us-isob-", Partition{"aws-iso-b", "sc2s.sgov.gov", "gov.sgov.sc2s"}},
	{"eu-isoe-", Partition{"aws-iso-e", "cloud.adc-e.uk", "uk.adc-e.cloud"}},
	{"us-isof-", Partition{"aws-iso-f", "csp.hci.ic.gov", "gov.ic.hci.csp"}},
}

var standard = Partition{"aws", "amazonaws.com", "com.amazonaws"}

// IDs returns the ids of all partitions.
func IDs() []string {
	all := []string{standard.ID}
	for _, r := range regions {
		all = append(all, r.ID)
	}
	return all
}

// Of returns the partition of a region.
func Of(region string) Partition {
	for i := range regions {
		if strings.HasPrefix(region, regions[i].prefix) {
			return regions[i].Partition
		}
	}
	return standard
}

// Suffixes returns the DNS suffixes of all partitions.
func Suffixes() []string {
	all := []string{standard.DNSSuffix}
	for i := range regions {
		if s := regions[i].DNSSuffix; s != standard.DNSSuffix {
			all = append(all, s)
		}
	}
	return all
}

// ARN builds an ARN in the partition that contains region. For a global service, whose ARNs have no region,
// use Partition.ARN instead.
func ARN(service, region, account, resource string) string {
	return Of(region).ARN(service, region, account, resource)
}

// ARN returns an ARN in the partition.
func (p Partition) ARN(service, region, account, resource string) string {
	return "arn:" + p.ID + ":" + service + ":" + region + ":" + account + ":" + resource
}

// EndpointService returns the name of the service behind VPC endpoints.
func EndpointService(region, service string) string {
	return Of(region).servicePrefix + "." + region + "." + service
}

// APIDomain returns the domain of a region's APIs.
func APIDomain(region string) string { return "execute-api." + region + "." + Of(region).DNSSuffix }

// EndpointDomain returns the domain of a region's VPC endpoints for APIs.
func EndpointDomain(region string) string {
	return "execute-api." + region + ".vpce." + Of(region).DNSSuffix
}

// Local converts an ARN of the partition "aws" to partition p. It returns any other string unchanged.
func (p Partition) Local(arn string) string {
	if rest, ok := strings.CutPrefix(arn, "arn:aws:"); ok && p.ID != "" && p.ID != "aws" {
		return "arn:" + p.ID + ":" + rest
	}
	return arn
}

// Global is the reverse of Local: it converts an ARN of partition p to the partition "aws".
func (p Partition) Global(arn string) string {
	if p.ID == "aws" || !strings.HasPrefix(arn, "arn:") {
		return arn
	}
	if rest, ok := strings.CutPrefix(arn[len("arn:"):], p.ID+":"); ok {
		return "arn:aws:" + rest
	}
	return arn
}
