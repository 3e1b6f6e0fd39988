//go:build long

package distros_test

import (
	"testing"

	"github.com/musterhq/muster/integration/framework/harness"
)

// packScript packages a binary with the real configuration and scripts. The manual is empty, and kubectl is a wrapper.
const packScript = `out=$0 packager=$4
export STAGE=$0/stage ARCH=amd64 PACKAGE_VERSION=$5 BINARY_VERSION=${5//\~/-}
cd "$1"
mkdir -p $STAGE/{man,completion}
touch $STAGE/{man/muster.1.gz,completion/{muster.bash,muster.fish,_muster},THIRD_PARTY_LICENSES}
cp "$2" $STAGE/muster
printf '#!/bin/sh\nexec %s "$@"\n' "$3" >$STAGE/kubectl
echo 'deb: {compression: none}' | cat deploy/package/nfpm.yaml - >$STAGE/nfpm.yaml
scripts/tool nfpm package --config $STAGE/nfpm.yaml --packager $packager --target $out
rm -r $STAGE
cp deploy/package/install.sh $out
cd $out
chmod 755 . ..
sha256sum *.$packager >SHA256SUMS`

// release returns a directory with install.sh, and a deb or an rpm of the given version.
func release(t *testing.T, packager, version string) string {
	t.Helper()
	dir := t.TempDir()
	harness.MustRun(t, "bash", "-ec", packScript, dir, harness.Root(), harness.Muster(), harness.OwnKubectl(), packager, version)
	return dir
}

// installer returns a command that installs a new release. It is ready for options.
func installer(t *testing.T, packager, version string) string {
	t.Helper()
	return "sh " + release(t, packager, version) + "/install.sh "
}
