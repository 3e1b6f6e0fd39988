// Command systemctl stands in for systemd on the machines of tests. It knows services: it
// starts them as their units say, waits until they are ready and starts those again that
// fail. What it does not know is an error.
package main

import (
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"
)

const (
	units   = "/usr/lib/systemd/system"
	running = "/run/services" // a file for each, with the ID of its supervisor
	logs    = "/var/log/services"
	// mainPID ends the name of a file with the ID of the service's own process.
	mainPID = ".pid"
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "systemctl:", err)
		os.Exit(1)
	}
}

func run(args []string) error {
	now, start := false, start
	if slices.Contains(args, "--no-block") {
		start = func(name string) error { return launch(name, false) }
	}
	args = slices.DeleteFunc(args, func(arg string) bool {
		now = now || arg == "--now"
		return arg == "--now" || arg == "--no-block" || arg == "--quiet"
	})
	if len(args) == 0 {
		return errors.New("no command")
	}
	verb, names := args[0], args[1:]
	if verb == "supervise" {
		return supervise(names[0])
	}
	if verb == "daemon-reload" || verb == "reset-failed" {
		return nil
	}
	if verb == "is-system-running" {
		return tellState()
	}
	if verb == "show" && slices.Equal(names, []string{"--property=Id,MainPID", "*.service"}) {
		return showProcesses()
	}
	do, ok := map[string]func(string) error{
		"start": start, "stop": stop, "is-active": isActive,
		"restart": func(name string) error { return errors.Join(stop(name), start(name)) },
		"try-restart": func(name string) error {
			if isActive(name) != nil {
				return nil
			}
			return errors.Join(stop(name), start(name))
		},
		"enable":  func(name string) error { return when(now, start, name) },
		"disable": func(name string) error { return when(now, stop, name) },
	}[verb]
	if !ok {
		return fmt.Errorf("the stand-in does not know %s", verb)
	}
	for _, name := range names {
		if err := do(strings.TrimSuffix(name, ".service")); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	return nil
}

// goingDown is a file that a test makes for a machine that is about to halt.
const goingDown = "/run/stopping"

func tellState() error {
	if _, err := os.Stat(goingDown); err != nil {
		fmt.Println("running")
		return nil
	}
	fmt.Println("stopping")
	return errors.New("the machine goes down")
}

// showProcesses names the process of each service that runs.
func showProcesses() error {
	files, err := filepath.Glob(filepath.Join(running, "*"+mainPID))
	for _, file := range files {
		name := strings.TrimSuffix(filepath.Base(file), mainPID)
		if pid, err := os.ReadFile(file); err == nil && isActive(name) == nil {
			fmt.Printf("Id=%s.service\nMainPID=%s\n\n", name, pid)
		}
	}
	return err
}

func when(now bool, do func(string) error, name string) error {
	if _, err := command(name); err != nil || !now {
		return err
	}
	return do(name)
}

var execStart = regexp.MustCompile(`(?m)^ExecStart=(.*)$`)

// command is what a unit runs.
func command(name string) ([]string, error) {
	unit, err := os.ReadFile(filepath.Join(units, name+".service"))
	if err != nil {
		return nil, err
	}
	line := execStart.FindSubmatch(unit)
	if line == nil {
		return nil, errors.New("its unit has no ExecStart")
	}
	return strings.Fields(string(line[1])), nil
}

func supervisor(name string) (int, error) {
	content, err := os.ReadFile(filepath.Join(running, name))
	if err != nil {
		return 0, err
	}
	pid, err := strconv.Atoi(string(content))
	if err == nil {
		err = syscall.Kill(pid, 0)
	}
	return pid, err
}

func isActive(name string) error {
	if _, err := supervisor(name); err != nil {
		return errors.New("inactive")
	}
	return nil
}

func stop(name string) error {
	pid, err := supervisor(name)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ESRCH) {
		return nil
	}
	if err != nil {
		return err
	}
	if err := syscall.Kill(pid, syscall.SIGTERM); err != nil {
		return err
	}
	for isActive(name) == nil {
		time.Sleep(10 * time.Millisecond)
	}
	return nil
}

// start returns once the service is ready, as systemctl does.
func start(name string) error { return launch(name, true) }

func launch(name string, wait bool) error {
	if isActive(name) == nil {
		return nil
	}
	if _, err := command(name); err != nil {
		return err
	}
	if err := errors.Join(os.MkdirAll(running, 0o755), os.MkdirAll(logs, 0o755)); err != nil {
		return err
	}
	log, err := os.OpenFile(filepath.Join(logs, name+".log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	ready, tell, err := os.Pipe()
	if err != nil {
		return err
	}
	cmd := exec.Command("/proc/self/exe", "supervise", name)
	cmd.Stdout, cmd.Stderr, cmd.Dir, cmd.ExtraFiles = log, log, "/", []*os.File{tell}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	if err := cmd.Start(); err != nil {
		return err
	}
	_ = tell.Close()
	if err := os.WriteFile(filepath.Join(running, name), []byte(strconv.Itoa(cmd.Process.Pid)), 0o644); err != nil {
		return err
	}
	if !wait {
		return nil
	}
	if n, _ := ready.Read(make([]byte, 1)); n == 0 {
		return fmt.Errorf("it failed; journalctl -u %s says why", name)
	}
	return nil
}

// supervise runs a service until it ends well or this process is told to end it. It writes
// to the file that it inherited once the service is ready.
func supervise(name string) error {
	args, err := command(name)
	if err != nil {
		return err
	}
	unit, err := os.ReadFile(filepath.Join(units, name+".service"))
	if err != nil {
		return err
	}
	notifies := strings.Contains(string(unit), "Type=notify")
	end := make(chan os.Signal, 1)
	signal.Notify(end, syscall.SIGTERM)
	tell := os.NewFile(3, "ready")
	syscall.CloseOnExec(3)
	for {
		cmd := exec.Command(args[0], args[1:]...)
		cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
		path := filepath.Join(running, name+".notify")
		_ = os.Remove(path)
		socket, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: path, Net: "unixgram"})
		if err != nil {
			return err
		}
		cmd.Env = append(os.Environ(), "NOTIFY_SOCKET="+path)
		if err := cmd.Start(); err != nil {
			return err
		}
		if err := os.WriteFile(filepath.Join(running, name+mainPID), []byte(strconv.Itoa(cmd.Process.Pid)), 0o644); err != nil {
			return err
		}
		go func() {
			if notifies {
				if _, err := socket.Read(make([]byte, 100)); err != nil {
					return // it ended
				}
			}
			_, _ = tell.Write([]byte{1})
			_ = tell.Close()
		}()
		ended := make(chan error, 1)
		go func() { ended <- cmd.Wait() }()
		select {
		case <-end:
			_ = cmd.Process.Signal(syscall.SIGTERM) // and nothing else of the service: KillMode=process
			return <-ended
		case err := <-ended:
			_, _ = tell.Close(), socket.Close() // whoever waits learns that it failed
			if err == nil {
				return nil
			}
			time.Sleep(time.Second)
		}
	}
}
