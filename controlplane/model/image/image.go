// Package image lists the public machine images (AMIs) that Postern knows, with the public parameters of Systems
// Manager that name them. An image has no content, because instances have no virtual machines. Its ID is derived
// from its name and region, so the ID differs from the one on AWS.
//
// The package has no side effects.
package image

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/posternhq/postern/controlplane/model/ec2kind"
	"github.com/posternhq/postern/controlplane/service"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
)

// ID describes the IDs of images.
var ID = ec2kind.ID{
	Prefix:        "ami-",
	NotFound:      "InvalidAMIID.NotFound",
	Malformed:     "InvalidAMIID.Malformed",
	Noun:          "image id",
	MalformedText: `Invalid id: "%s" (expecting "ami-...")`,
}

// These are the processor architectures of images.
const (
	X86 = "x86_64"
	ARM = "arm64"
)

// These are the accounts that publish the images on AWS.
const (
	amazonLinux = "137112412989"
	amazonECS   = "591542846629"
	canonical   = "099720109477"
	debian      = "136693071363"
	windows     = "801119661308"
)

// Published is the start of the day on which all images were created.
var Published = time.Date(2025, time.February, 20, 0, 0, 0, 0, time.UTC)

type entry struct {
	owner, name, architecture string
	// parameters holds the names of the image's parameters, without the prefix /aws/service/.
	parameters []string
}

// catalog lists the images from the newest to the oldest. Tools such as Terraform pick the newest image whose name
// matches a pattern. The x86_64 images come first, because patterns that name no architecture are written for them.
var catalog = func() []entry {
	var all []entry
	for _, arch := range []string{X86, ARM} {
		all = slices.Concat(all, amazonImages(arch), debianImages(arch))
	}
	for _, year := range []string{"2016", "2019", "2022", "2025"} {
		name := "Windows_Server-" + year + "-English-Full-Base"
		all = append(all, entry{windows, name + "-2025.02.20", X86, []string{"ami-windows-latest/" + name}})
	}
	return append(all, entry{
		amazonLinux, "amzn-ami-hvm-2018.03.0.20231218.0-x86_64-gp2", X86, []string{"ami-amazon-linux-latest/amzn-ami-hvm-x86_64-gp2"},
	})
}()

func amazonImages(arch string) []entry {
	const latest = "ami-amazon-linux-latest/"
	var all []entry
	for _, family := range []string{"al2023-ami-", "al2023-ami-minimal-"} {
		for _, kernel := range []string{"6.1", "6.12"} {
			e := entry{amazonLinux, family + "2023.6.20250220.0-kernel-" + kernel + "-" + arch, arch, nil}
			e.parameters = []string{latest + family + "kernel-" + kernel + "-" + arch}
			if kernel == "6.1" {
				e.parameters = append(e.parameters, latest+family+"kernel-default-"+arch)
			}
			all = append(all, e)
		}
	}
	for _, variant := range [][2]string{{"hvm", "gp2"}, {"hvm", "ebs"}, {"kernel-5.10-hvm", "gp2"}, {"minimal-hvm", "ebs"}} {
		family := "amzn2-ami-" + variant[0]
		suffix := "-" + arch + "-" + variant[1]
		all = append(all, entry{amazonLinux, family + "-2.0.20250220.0" + suffix, arch, []string{latest + family + suffix}})
	}
	recommended := "/recommended/image_id"
	if arch == ARM {
		recommended = "/arm64" + recommended
	}
	return append(all,
		entry{amazonECS, "amzn2-ami-ecs-hvm-2.0.20250220-" + arch + "-ebs", arch, []string{
			"ecs/optimized-ami/amazon-linux-2" + recommended,
		}},
		entry{
			amazonECS, "al2023-ami-ecs-hvm-2023.0.20250220-kernel-6.1-" + arch, arch,
			[]string{"ecs/optimized-ami/amazon-linux-2023" + recommended},
		},
	)
}

// debianImages returns the images of Debian and Ubuntu.
func debianImages(arch string) []entry {
	// These distributions have their own name for x86_64.
	word := strings.Replace(arch, X86, "amd64", 1)
	var all []entry
	for _, r := range []struct{ version, codename, store, volume string }{
		{"20.04", "focal", "hvm-ssd", "gp2"}, {"22.04", "jammy", "hvm-ssd", "gp2"}, {"24.04", "noble", "hvm-ssd-gp3", "gp3"},
	} {
		name := fmt.Sprintf("ubuntu/images/%s/ubuntu-%s-%s-%s-server-20250220", r.store, r.codename, r.version, word)
		e := entry{canonical, name, arch, nil}
		for _, release := range []string{r.version, r.codename} {
			e.parameters = append(e.parameters,
				fmt.Sprintf("canonical/ubuntu/server/%s/stable/current/%s/hvm/ebs-%s/ami-id", release, word, r.volume))
		}
		all = append(all, e)
	}
	for _, r := range [][2]string{{"11", "bullseye"}, {"12", "bookworm"}} {
		all = append(all, entry{debian, "debian-" + r[0] + "-" + word + "-20250220-2019", arch, []string{
			"debian/release/" + r[0] + "/latest/" + word,
			"debian/release/" + r[1] + "/latest/" + word,
		}})
	}
	return all
}

func (e entry) id(region string) string { return service.DerivedID("ami", region, e.name) }

// describe returns the image at a position of the catalog. No two images have the same creation time.
func describe(region string, position int) *ec2v1.Image {
	e := catalog[position]
	created := Published.Add(time.Duration(len(catalog)-position) * time.Second)
	image := Unlisted(e.id(region))
	image.CreationDate = new(service.FormatTimestamp(created))
	image.Name = &e.name
	image.Description = &e.name
	image.ImageLocation = new("amazon/" + e.name)
	image.OwnerId = &e.owner
	image.ImageOwnerAlias = new("amazon")
	image.Architecture = &e.architecture
	root := image.BlockDeviceMappings[0]
	if e.owner == canonical || e.owner == windows {
		root.DeviceName = new("/dev/sda1")
		image.RootDeviceName = root.DeviceName
	}
	if e.owner == windows {
		image.Platform = new("windows")
		image.PlatformDetails = new("Windows")
		root.Ebs.VolumeSize = new(int32(30))
	}
	return image
}

// Unlisted returns the description of an image that is not in the catalog. Templates often contain the IDs of
// real images, which Postern cannot look up. The description has no name, owner or architecture.
func Unlisted(id string) *ec2v1.Image {
	return &ec2v1.Image{
		ImageId:            &id,
		State:              new("available"),
		Public:             new(true),
		ImageType:          new("machine"),
		CreationDate:       new(service.FormatTimestamp(Published)),
		PlatformDetails:    new("Linux/UNIX"),
		UsageOperation:     new("RunInstances"),
		Hypervisor:         new("xen"),
		VirtualizationType: new("hvm"),
		EnaSupport:         new(true),
		RootDeviceType:     new("ebs"),
		RootDeviceName:     new("/dev/xvda"),
		BlockDeviceMappings: []*ec2v1.BlockDeviceMapping{{
			DeviceName: new("/dev/xvda"),
			Ebs: &ec2v1.EbsBlockDevice{
				DeleteOnTermination: new(true),
				Encrypted:           new(false),
				VolumeSize:          new(int32(8)),
				VolumeType:          new("gp2"),
			},
		}},
	}
}

// All returns the images of the catalog in a region.
func All(region string) []*ec2v1.Image {
	var all []*ec2v1.Image
	for position := range catalog {
		all = append(all, describe(region, position))
	}
	return all
}

// Find returns the image of the catalog with an ID, or nil if there is none.
func Find(region, id string) *ec2v1.Image {
	for position, e := range catalog {
		if e.id(region) == id {
			return describe(region, position)
		}
	}
	return nil
}

// ParameterPrefix begins the names of all public parameters.
const ParameterPrefix = "/aws/service/"

// Parameters maps the names of the public parameters in a region to the IDs of their images.
func Parameters(region string) map[string]string {
	all := map[string]string{}
	for _, e := range catalog {
		for _, name := range e.parameters {
			all[ParameterPrefix+name] = e.id(region)
		}
	}
	return all
}
