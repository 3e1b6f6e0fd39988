package main

import (
	"os"
	"path/filepath"
	"testing"
)

func writeModule(t *testing.T, packages map[string]string) string {
	t.Helper()
	dir := t.TempDir()
	files := map[string]string{"go.mod": "module " + modulePath + "\ngo 1.22\n"}
	for path, source := range packages {
		files[path+"/source.go"] = "package " + filepath.Base(path) + "\n" + source
	}
	for name, content := range files {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(content), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func TestSDKChanges(t *testing.T) {
	t.Setenv("GOWORK", "off")
	const interfaces = "type AnyObject interface{ Name() }; type Object interface{ AnyObject; Marshal() }\n"
	before := writeModule(t, map[string]string{
		"sdk":          interfaces + "func Op(Object) {}; func Get[T AnyObject]() {}; func Same[T Object](a T) {}",
		"sdk/events":   "type Recorder struct{}; func (*Recorder) Event() {}",
		"sdk/gone":     "",
		"sdk/unnamed":  "func Unknown() {}",
		"sdk/internal": "func Private() {}",
	})
	after := writeModule(t, map[string]string{
		"sdk":        interfaces + "func Op(AnyObject) {}; func Get[T Object]() {}; func Same[U Object](b U) {}; func New() {}",
		"sdk/events": "type Recorder struct{}",
	})
	got, err := sdkChanges(before, after, "Call sdk.Get or events.New, or import sdk/gone or sdk/internal.")
	if err != nil {
		t.Fatal(err)
	}
	expect(t, got,
		"events.Recorder.Event: removed",
		"sdk.Get: changed from func[T AnyObject]() to func[T Object]()",
		"sdk.Op: changed from func(Object) to func(AnyObject)",
		"sdk/gone: removed",
	)
	expect(t, withoutSteps(got, "Replace `Recorder.Event`, `sdk.Get[T]()` and `sdk/gone`.", nil), "sdk.Op: changed from func(Object) to func(AnyObject)")
}
