package api

import "testing"

func TestClosestResource(t *testing.T) {
	resources := map[string]bool{"/": true, "/pets": true, "/pets/{id}": true, "/pets/mine": true, "/pets/{rest+}": true}
	for path, want := range map[string]string{
		"/":           "/",
		"/pets":       "/pets",
		"/pets/7":     "/pets/{id}",
		"/pets/mine":  "/pets/mine",
		"/pets/7/toy": "/pets/{rest+}",
		"/owners":     "",
	} {
		if got := closestResource(resources, path); got != want {
			t.Errorf("closestResource(%q) = %q, want %q", path, got, want)
		}
	}
}
