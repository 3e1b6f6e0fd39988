package main

import (
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/exp/apidiff"
	"golang.org/x/tools/go/packages"
)

const modulePath = "github.com/musterhq/muster"

// sdkChanges compares the packages of the SDK that the manual names. The documentation of such a package is part of the
// manual, so all of its exported declarations count.
func sdkChanges(oldDir, newDir string, shown manual) ([]change, error) {
	before, err := loadSDK(oldDir, shown)
	if err != nil {
		return nil, err
	}
	after, err := loadSDK(newDir, shown)
	if err != nil {
		return nil, err
	}
	var changes []change
	for _, found := range apidiff.ModuleChanges(before, after).Changes {
		if !found.Compatible {
			changes = append(changes, sdkChange(found.Message))
		}
	}
	slices.SortFunc(changes, func(a, b change) int { return strings.Compare(a.String(), b.String()) })
	return changes, nil
}

// sdkChange reads a message of apidiff, which has no other form of its results. The subjects look like
// "package MODULE/sdk/events", "./sdk/events.(*Recorder).Event" and "./sdk.Get, method set of T".
func sdkChange(message string) change {
	subject, problem, _ := strings.Cut(message, ": ")
	directory, isPackage := strings.CutPrefix(subject, "package "+modulePath+"/")
	if isPackage {
		return change{directory, problem, []string{modulePath + "/" + directory}}
	}
	subject, _, _ = strings.Cut(subject, ",")
	subject = path.Base(receiverSyntax.ReplaceAllString(subject, ""))
	_, inPackage, _ := strings.Cut(subject, ".")
	return change{subject, problem, []string{inPackage}}
}

var receiverSyntax = regexp.MustCompile(`[(*)]|\[.*\]`)

// loadSDK reads the compiler's export data from the build cache. golang.org/x/exp/cmd/apidiff would type-check all
// dependencies from source once per package.
func loadSDK(dir string, shown manual) (*apidiff.Module, error) {
	loaded, err := packages.Load(&packages.Config{Dir: dir, Mode: packages.NeedName | packages.NeedTypes}, "./sdk/...")
	if err != nil {
		return nil, fmt.Errorf("load the SDK in %s: %w", dir, err)
	}
	if packages.PrintErrors(loaded) > 0 || len(loaded) == 0 {
		return nil, fmt.Errorf("the SDK in %s does not exist or does not compile", dir)
	}
	module := &apidiff.Module{Path: modulePath}
	for _, p := range loaded {
		isInternal := slices.Contains(strings.Split(p.PkgPath, "/"), "internal")
		isUsed := regexp.MustCompile(`\b` + p.Name + `\.[A-Z]`).MatchString(string(shown))
		if !isInternal && (isUsed || shown.shows(strings.TrimPrefix(p.PkgPath, modulePath+"/"))) {
			module.Packages = append(module.Packages, p.Types)
		}
	}
	return module, nil
}
