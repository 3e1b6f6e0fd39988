package userfile

import (
	"errors"
	"fmt"
	"os"
	"os/user"
	"path/filepath"
	"regexp"
	"strings"
)

// leadingVariable matches $NAME or ${NAME} as the first element of a path.
var leadingVariable = regexp.MustCompile(`^\$(?:(\w+)|\{(\w+)\})$`)

// Path returns the path that a person means: without what Trim removes, and with a leading ~, ~USER or $VARIABLE
// expanded as in a shell.
func Path(typed string) (string, error) {
	path := Trim(typed)
	if found := Lookalike(path); found != "" {
		return "", errors.New("the path contains " + found + ", or create the path first if that is its name")
	}
	first, _, _ := strings.Cut(path, "/")
	dir, err := expand(first)
	if err != nil {
		return "", err
	}
	if dir == first {
		return path, nil
	}
	return filepath.Join(dir, path[len(first):]), nil
}

func expand(element string) (string, error) {
	variable := ""
	if found := leadingVariable.FindStringSubmatch(element); found != nil {
		variable = found[1] + found[2]
	}
	if element == "~" {
		variable = "HOME"
	}
	var account *user.User
	var err error
	switch {
	case variable != "" && os.Getenv(variable) != "":
		return os.Getenv(variable), nil
	case variable == "HOME": // systemd sets no HOME for system services.
		account, err = user.Current()
	case variable != "":
		return "", fmt.Errorf("the variable %s is not set: write the absolute path", variable)
	case strings.HasPrefix(element, "~"):
		account, err = user.Lookup(element[1:])
	default:
		return element, nil
	}
	if err != nil || account.HomeDir == "" {
		return "", fmt.Errorf("the home directory %s is unknown: write the absolute path", element)
	}
	return account.HomeDir, nil
}
