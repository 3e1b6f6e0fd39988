// Command nfs-server replaces the images volume/nfs and nfs-provisioner in Kubernetes' storage specs. It exports
// a directory with NFS-Ganesha, which needs no NFS support in the kernel.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log"
	"net"
	"os"
	"os/exec"
	"time"
)

// ganeshaConfig takes the directory, which is also its NFSv3 path, and its NFSv4 path.
const ganeshaConfig = `NFS_CORE_PARAM { Enable_NLM = false; Enable_RQUOTA = false; MNT_Port = 20048; }
NFSv4 { Graceless = true; UseGetpwnam = true; Only_Numeric_Owners = true; RecoveryRoot = /tmp; }
NFS_KRB5 { Active_krb5 = false; }
EXPORT { Export_Id = 1; Path = %q; Pseudo = %q; Access_Type = RW; Squash = None; SecType = sys; FSAL { Name = VFS; } }
`

func main() {
	name := flag.String("provisioner", "", "provision the PVCs of the provisioner with this `name`, instead of serving one volume")
	group := flag.Int("G", -1, "let only the group with this `ID` use the volume")
	flag.Int("grace-period", 0, "ignored; the specs set it")
	flag.Parse()
	if *name != "" {
		log.Fatal(provision(context.Background(), *name))
	}
	if err := serveVolume("/exports", *group); err != nil {
		log.Fatal(err)
	}
	select {}
}

// serveVolume exports a directory. The specs expect the file and the log line.
func serveVolume(dir string, group int) error {
	err := os.WriteFile(dir+"/index.html", []byte("Hello from NFS!\n"), 0o644)
	if group >= 0 {
		err = errors.Join(err, os.Chown(dir, -1, group), os.Chmod(dir, 0o070))
	}
	if err != nil {
		return err
	}
	if err := export(dir, "/"); err != nil {
		return err
	}
	log.Print("NFS started")
	return nil
}

func export(dir, v4Path string) error {
	const config = "/tmp/ganesha.conf"
	if err := os.WriteFile(config, fmt.Appendf(nil, ganeshaConfig, dir, v4Path), 0o600); err != nil {
		return err
	}
	if err := start("111", "rpcbind", "-f"); err != nil {
		return err
	}
	return start("2049", "ganesha.nfsd", "-F", "-f", config, "-L", "STDOUT", "-p", "/tmp/ganesha.pid")
}

// start starts a daemon, and waits until it listens. This process exits if the daemon does.
func start(port, program string, args ...string) error {
	cmd := exec.Command(program, args...)
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	go func() { log.Fatalf("%s exited: %v", program, cmd.Run()) }()
	for {
		conn, err := net.Dial("tcp", "127.0.0.1:"+port)
		if err == nil {
			return conn.Close()
		}
		time.Sleep(100 * time.Millisecond)
	}
}
