package cmdline

func inBackground(any) bool { return false }
