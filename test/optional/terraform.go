package optional

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// terraformPlugins is the environment variable that names a directory with Terraform's AWS provider. The directory is
// laid out as a file-system mirror, so it contains registry.terraform.io/hashicorp/aws.
const terraformPlugins = "POSTERN_TERRAFORM_PLUGINS"

// Terraform returns the path of Terraform and the arguments that "terraform init" needs to find the AWS provider, or
// skips the test. The provider is never downloaded unless the user has configured a source for it. None of the package
// managers that CI uses offers Terraform, so a missing Terraform never fails a test.
func Terraform(t testing.TB) (program string, initArgs []string) {
	t.Helper()
	Long(t, "the test runs terraform")
	program, err := exec.LookPath("terraform")
	if err != nil {
		t.Skip("skipped: terraform is not installed")
	}
	home, _ := os.UserHomeDir()
	for _, mirror := range []string{
		os.Getenv(terraformPlugins),
		filepath.Join(home, ".terraform.d", "plugins"), filepath.Join(home, ".local", "share", "terraform", "plugins"),
		"/usr/share/terraform/plugins", "/usr/local/share/terraform/plugins", "/*/*",
	} {
		if mirror == "" {
			continue
		}
		if found, _ := filepath.Glob(filepath.Join(mirror, "registry.terraform.io", "hashicorp", "aws")); len(found) > 0 {
			t.Setenv("TF_CLI_CONFIG_FILE", os.DevNull)
			return program, []string{"-plugin-dir=" + filepath.Dir(filepath.Dir(filepath.Dir(found[0])))}
		}
	}
	for _, configuration := range []string{os.Getenv("TF_CLI_CONFIG_FILE"), filepath.Join(home, ".terraformrc")} {
		if info, err := os.Stat(configuration); err == nil && info.Mode().IsRegular() {
			return program, nil
		}
	}
	t.Skipf("skipped: Terraform's AWS provider is in no local mirror; %s can name one", terraformPlugins)
	return "", nil
}
