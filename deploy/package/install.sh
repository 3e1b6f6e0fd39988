#!/bin/sh
# Installs Muster from a release and starts it. Run it with --help for the options.
set -eu

# `make release URL=...` fills in where the release is published.
release_url=''
config=/etc/muster/muster.yaml
environment=/etc/muster/environment
lock_timeout=300

usage() {
	cat <<'END'
Install Muster and containerd, then create a cluster or join one.

Usage:
  sh install.sh [OPTION...]
  curl -fsSL URL/install.sh | sh -s -- [OPTION...]

Options:
  --from URL|DIR     location of the release's files; defaults to the release that the
                     script belongs to
  --join TOKEN       join a cluster with a token from `muster token create`, which needs
                     `--role server` unless this machine is only a node; the variable
                     MUSTER_JOIN_TOKEN does the same and stays out of the process list
  --role ROLE        what this machine runs: both (a server and a node; the default), node
                     or server
  --set KEY=VALUE    add a key to /etc/muster/muster.yaml, such as advertise-address=10.0.0.1;
                     can be repeated
  --no-start         install and configure Muster, but do not enable or start the service
  --inspect          check this machine, print what the script found as KEY=VALUE lines,
                     and install nothing
  --timeout SECONDS  how long to wait for the service to become ready (default 120)

On a new machine, HTTPS_PROXY, HTTP_PROXY and NO_PROXY are saved in /etc/muster/environment.
Run the script of a newer release to upgrade this machine.
END
}

say() { echo "install: $*"; }
fail() {
	say "$*" >&2
	exit 1
}
have() { command -v "$1" >/dev/null 2>&1; }

# Fedora also has an apt package, and Debian a dnf package.
uses_apt() { have apt-get && { ! have dnf || [ -s /var/lib/dpkg/status ]; }; }

parse() {
	from='' token=${MUSTER_JOIN_TOKEN:-} role='' settings='' start=yes inspect='' timeout=120
	while [ $# -gt 0 ]; do
		option=$1
		shift
		case $option in
		-h | --help) usage && exit ;;
		--no-start) start='' && continue ;;
		--inspect) inspect=yes && continue ;;
		--from=* | --join=* | --role=* | --set=* | --timeout=*) value=${option#*=} option=${option%%=*} ;;
		--from | --join | --role | --set | --timeout) value=${1:-} && [ $# -eq 0 ] || shift ;;
		*) fail "unknown option $option; --help lists the options" ;;
		esac
		[ -n "$value" ] || fail "$option needs a value"
		case $option in
		--from) from=$value ;;
		--join) token=$value ;;
		--role) role=$value ;;
		--timeout) timeout=$value ;;
		--set) add_setting "$value" ;;
		esac
	done
	case $timeout in *[!0-9]*) fail "--timeout is $timeout; give a number of seconds" ;; esac
	case $role in '' | both | node | server) ;; *) fail "--role is $role; give both, node or server" ;; esac
	token=$(printf %s "$token" | tr -d ' \t\r\n')
	case $token in
	'') ;;
	muster1.*[!A-Za-z0-9_-]* | muster1.) fail "the join token is damaged; copy the whole line that \`muster token create\` printed" ;;
	muster1.*) ;;
	*) fail "the join token must start with muster1.; run \`muster token create\` on a server" ;;
	esac
	[ -n "$from" ] || [ ! -f "$0" ] || [ ! -f "$(dirname "$0")/SHA256SUMS" ] || from=$(dirname "$0")
	from=${from:-$release_url}
	[ -n "$from$inspect" ] || fail 'the location of the release is unknown; give --from URL or --from DIR'
}

add_setting() {
	if [ "$(printf %s "$1" | wc -l)" -ne 0 ] || ! printf %s "$1" | grep -Eq '^[a-z][a-z0-9-]*=.'; then
		fail "--set $1 is not KEY=VALUE on one line, such as --set advertise-address=10.0.0.1"
	fi
	[ "${1%%=*}" != join ] || fail 'give the join token with --join, not --set'
	! printf %s "$settings" | grep -q "^${1%%=*}:" || fail "--set ${1%%=*} is given twice; write a list as --set '${1%%=*}=[a, b]'"
	settings="$settings${1%%=*}: ${1#*=}
"
}

check_machine() {
	[ "$(uname -s)" = Linux ] || fail "servers and nodes run on Linux; for the client commands on $(uname -s), unpack the release's archive"
	[ "$(id -u)" = 0 ] || fail 'run this script as root, for example with sudo'
	[ -d /run/systemd/system ] ||
		fail "this machine does not run systemd, which the package needs. On Alpine and similar systems, install and start containerd, unpack the release's archive, and run \`muster start\`"
	# A 32-bit system may run a 64-bit kernel, as Raspberry Pi OS does.
	if uses_apt; then architecture=$(dpkg --print-architecture); else architecture=$(uname -m); fi
	case $architecture:$(uname -m) in
	amd64:* | arm64:* | x86_64:* | aarch64:*) ;;
	*:x86_64 | *:aarch64) fail "this system is $architecture, although its kernel is 64-bit; Muster needs a 64-bit operating system (amd64 or arm64)" ;;
	*) fail "Muster supports amd64 and arm64, not $architecture" ;;
	esac
	if uses_apt; then
		pattern="muster_[^/ ]*_$architecture\\.deb"
	elif have dnf; then
		pattern="muster-[^/ ]*\\.$(uname -m)\\.rpm"
	else
		fail "neither apt-get nor dnf was found; install containerd, and unpack the release's archive"
	fi
}

# decode_config prints the configuration as UTF-8.
decode_config() {
	case $(od -An -tx1 -N2 $config | tr -d ' ') in
	fffe | ??00) iconv -f UTF-16LE -t UTF-8 $config ;;
	feff | 00??) iconv -f UTF-16BE -t UTF-8 $config ;;
	*) cat $config ;;
	esac
}

# read_config also removes byte order marks, carriage returns and a no-break space after a key.
read_config() {
	[ ! -f $config ] || decode_config | LC_ALL=C sed -E 's/^\xef\xbb\xbf//; s/\r$//; s/\r/\n/g; s/^([a-z0-9-]+:)\xc2\xa0/\1 /'
}

# read_settings prints the configuration, followed by the keys of --set.
read_settings() {
	read_config
	printf '\n%s' "$settings"
}

# expand_data_dir reads data_dir as Muster does: as typed if that exists, or else without typographic quotes and with ~ expanded.
expand_data_dir() {
	if [ ! -e "/$data_dir" ]; then
		home=~root
		data_dir=$(printf %s "$data_dir" | sed -E 's/^(“|„|‘|«)//; s/(”|“|’|»)$//; s,^(~|~root|\$HOME|\$\{HOME\})/,'"$home"'/,')
	fi
	data_dir=/${data_dir#/}
}

# find_data sets data_dir, and sets member to the service that fits the data in it, if there is any.
find_data() {
	data_dir=$(read_settings | sed -nE 's/^data-dir: *["'\'']?([^"'\''#]*[^"'\''#[:space:]]).*/\1/p' | tail -n 1)
	data_dir=${data_dir:-/var/lib/muster} member=''
	expand_data_dir
	# muster.service has a directory for each role. The other services use data-dir directly.
	server_dir=$data_dir/server node_dir=$data_dir/agent
	if [ -e "$data_dir/kubeconfig" ]; then server_dir=$data_dir; elif [ -e "$data_dir/membership.json" ]; then node_dir=$data_dir; fi
	[ ! -e "$server_dir/membership.json" ] || member=muster-server
	[ ! -e "$node_dir/membership.json" ] || case $member in muster-server) member=muster ;; *) member=muster-agent ;; esac
}

# choose_service keeps the role of a machine that is already set up.
choose_service() {
	[ ! -f $config ] || decode_config >/dev/null || fail "$config cannot be converted from UTF-16; save it with UTF-8 encoding"
	find_data
	case $role in node) service=muster-agent ;; server) service=muster-server ;; both) service=muster ;; *) service=${member:-muster} ;; esac
	replaced=''
	for unit in muster muster-server muster-agent; do
		systemctl --quiet is-enabled $unit 2>/dev/null || systemctl --quiet is-active $unit || continue
		if [ -z "$role" ] || [ $unit = "$service" ]; then
			service=$unit
		elif [ -z "$member" ]; then
			replaced=$unit # It never joined a cluster.
		else
			fail "this machine already runs $unit.service; omit --role, or run \`systemctl disable --now $unit\` first"
		fi
	done
	# Muster replaces a used token with its hash.
	if [ -n "$member" ] && read_config | grep -qF "(sha256 $(printf %s "$token" | sha256sum | cut -c 1-16))"; then token=''; fi
	if [ -n "$member" ] && [ -n "$token" ] && ! read_config | grep -qxF "join: $token"; then
		fail "this machine already belongs to a cluster; omit --join. To rejoin with its data, as after a restore, add 'join: TOKEN' to $config and restart $service.service; see docs/how-to/restore-cluster.md. To delete its pods and cluster data instead, run \`muster uninstall\` first"
	fi
	[ "$service" != muster-agent ] || [ -n "$token$member" ] || read_settings | grep -Eq '^join(-file)?:' ||
		fail "a node needs --join TOKEN; run \`muster token create --role node\` on a server"
}

# read_proxy exports the lowercase proxy variables, because wget and apt ignore the others.
read_proxy() {
	proxy_settings=''
	for name in HTTPS_PROXY HTTP_PROXY NO_PROXY; do
		lower=$(echo $name | tr '[:upper:]' '[:lower:]')
		value=$(printenv $name || true)
		[ -n "$value" ] || value=$(printenv "$lower" || true)
		[ -n "$value" ] || continue
		export "$lower=$value"
		proxy_settings="$proxy_settings$name=\"$(printf %s "$value" | sed 's/["\\$`]/\\&/g')\"
"
	done
}

# save_proxy passes the proxy on to a new machine's service. The URL may contain a password.
save_proxy() {
	[ -n "${https_proxy:-}${http_proxy:-}" ] && [ -z "$member" ] && [ ! -e $environment ] || return 0
	(umask 077 && printf %s "$proxy_settings" >$environment)
	say "saved the proxy settings in $environment"
}

# check_containerd_package fails if dnf cannot satisfy the package's dependency, as on RHEL, Rocky Linux and AlmaLinux.
check_containerd_package() {
	if uses_apt || rpm --quiet -q --whatprovides containerd; then return; fi
	providers=$(dnf -q -y repoquery --whatprovides containerd) || fail 'dnf cannot read its repositories; see its message above'
	[ -z "$providers" ] || return 0
	distribution=$(sed -nE 's/^ID="?(fedora|rhel)"?$/\1/p' /etc/os-release || true)
	fail "Muster's package needs a containerd package, and no enabled repository has one. Install it from Docker's repository, then try again:
  curl -fsSL -o /etc/yum.repos.d/docker-ce.repo https://download.docker.com/linux/${distribution:-centos}/docker-ce.repo
  dnf install containerd.io"
}

# check_containerd_version keeps a node that could not run pods from joining. The agent has the same minimum, and
# also checks a containerd at another socket.
check_containerd_version() {
	if [ -n "$member" ] || [ "$service" = muster-server ] || read_settings | grep -q '^containerd:'; then return; fi
	found=$(containerd --version 2>/dev/null | awk '{sub(/^v/, "", $3); print $3}')
	case $found in 0.* | 1.[0-5].*) ;; *) return 0 ;; esac
	if uses_apt; then upgrade="apt update && apt install --only-upgrade '^containerd'"; else upgrade="dnf upgrade 'containerd*'"; fi
	fail "containerd $found ($(command -v containerd)) is too old. Upgrade it to 1.6 or later, then try again:
  $upgrade
  systemctl restart containerd
If your distribution has no newer version, install containerd.io from Docker's repository."
}

fetch() {
	case $from in
	http://* | https://*)
		if have curl; then
			curl -fsSL --connect-timeout 20 --speed-limit 1024 --speed-time 30 --retry 2 -o "$work/$1" "${from%/}/$1"
		else
			wget -nv --timeout 30 --tries 3 -O "$work/$1" "${from%/}/$1"
		fi
		;;
	*) cp "$from/$1" "$work/$1" ;;
	esac || fail "cannot get ${from%/}/$1; check the location, or give another with --from"
}

download() {
	fetch SHA256SUMS
	line=$(tr -d '\r' <"$work/SHA256SUMS" | grep -Ex "[0-9a-f]{64}  $pattern" | head -n 1)
	[ -n "$line" ] || fail "${from%/}/SHA256SUMS lists no package for this machine ($architecture)"
	package=${line#*  }
	say "getting $package from $from"
	fetch "$package"
	(cd "$work" && echo "$line" | sha256sum --check --status) ||
		fail "$package does not match its checksum in SHA256SUMS; nothing was installed. Download the release again"
	say 'the checksum matches'
}

# dpkg_unfinished succeeds while dpkg's journal has entries: dpkg is running, or was killed.
dpkg_unfinished() { [ -n "$(find /var/lib/dpkg/updates -name '[0-9]*' 2>/dev/null)" ]; }

# is_locked succeeds if a process has a lock on one of the files.
# On btrfs, the device in /proc/locks differs from that of stat, so the holder's open files confirm the inode.
is_locked() {
	for file; do
		inode=$(stat -c %i "$file" 2>/dev/null) || continue
		holders=$(sed -nE "s/.* POSIX .* ([0-9]+) [0-9a-f:]+:$inode .*/\1/p" /proc/locks)
		for pid in $holders; do
			[ -z "$(find -L "/proc/$pid/fd" -maxdepth 1 -samefile "$file" 2>/dev/null)" ] || return 0
		done
	done
	return 1
}

# await_apt waits for automatic updates, which often run after a first boot. Neither dpkg nor apt-get update waits for a lock.
await_apt() {
	set -- /var/lib/dpkg/lock-frontend /var/lib/dpkg/lock /var/lib/apt/lists/lock /var/cache/apt/archives/lock
	is_locked "$@" || return 0
	say "waiting up to $lock_timeout seconds for another run of apt or dpkg"
	deadline=$(($(date +%s) + lock_timeout))
	while is_locked "$@" && [ "$(date +%s)" -lt "$deadline" ]; do sleep 1; done
}

install_deb() {
	# On Ubuntu, needrestart would restart unrelated services.
	export DEBIAN_FRONTEND=noninteractive NEEDRESTART_SUSPEND=1
	chmod 755 "$work" # apt reads the package as the user _apt.
	await_apt
	if dpkg_unfinished; then
		say 'finishing an interrupted run of dpkg'
		dpkg --force-confold --configure -a || true # apt-get repairs or reports what remains.
	fi
	set -- -qq -y -o DPkg::Lock::Timeout=$lock_timeout -o Dpkg::Use-Pty=0 -o Dpkg::Options::=--force-confold
	have containerd || apt-get "$@" update || say 'apt-get update failed; trying the current package lists'
	# apt takes a half-installed package for an installed one.
	for name in runc containerd muster; do
		case $name:$(dpkg-query -W -f '${Status}' $name 2>/dev/null) in
		muster:*reinstreq* | muster:*half-installed) set -- "$@" --reinstall ;;
		*reinstreq* | *half-installed) apt-get "$@" --no-install-recommends --reinstall install $name ;;
		esac
	done
	# After a rollback, the version in use is older than the installed package.
	in_use=$(readlink -f /usr/bin/muster | tr - '~')
	[ "$in_use" != "/usr/libexec/muster/$(dpkg-deb --field "$work/$package" Version)/muster" ] || set -- "$@" --allow-downgrades
	apt-get "$@" --no-install-recommends install "$work/$package"
}

# The package depends on containerd, so the package manager installs containerd if it is missing.
install_package() {
	if have containerd; then say 'installing Muster'; else say 'installing Muster and containerd'; fi
	if uses_apt; then
		install_deb
	else
		dnf -q -y install "$work/$package"
	fi && return
	have containerd || say "if your distribution has no containerd package, install Docker's containerd.io first" >&2
	fail 'the package manager failed; see its message above'
}

configure() {
	case $service in muster) command=start ;; *) command=${service#muster-} ;; esac
	for key in $(printf %s "$settings" | cut -d: -f1); do
		muster "$command" --help | grep -Eq -e "^ +(-., )?--$key( |\$)" || fail "--set $key: unknown key; the keys are the flags in \`muster $command --help\`"
	done
	if [ -z "$token$member" ] && read_config | grep -q '^join:'; then
		say "joining with the token in $config; to create a new cluster instead, remove its join line"
	fi
	[ -z "$token" ] || settings="${settings}join: $token
"
	[ -n "$settings" ] || return 0
	# The new lines are UTF-8, so the rest of the file must be too. After a document marker, they would be a second document.
	kept=$(read_config | sed -E '/^(---|\.\.\.)([[:space:]]*|[[:space:]]+#.*)$/d')
	printf '%s\n' "$kept" >$config
	printf %s "$settings" | while IFS= read -r setting; do
		! grep -qxF "$setting" $config || continue
		# This drops the key's old value, including the indented lines of a list or a map.
		kept=$(awk -v key="${setting%%:*}:" '/^[^ \t\r#-]/ {old = index($0, key) == 1} !old || /^#/' $config)
		printf '%s\n' "$kept" "$setting" >$config
		[ "${setting%%:*}" = join ] || say "set $setting in $config"
	done
}

start_service() {
	say "starting $service.service"
	[ -z "$replaced" ] || systemctl --quiet disable --now "$replaced"
	since=$(date '+%F %T')
	systemctl --quiet enable "$service"
	# A service that waits for its cluster would block systemctl indefinitely.
	systemctl stop "$service"
	systemctl --no-block start "$service"
	deadline=$(($(date +%s) + timeout))
	until systemctl --quiet is-active "$service"; do
		case $(systemctl show --value --property SubState "$service") in
		auto-restart* | failed) report "$service.service failed. Correct the error above, then run this script again" ;;
		esac
		[ "$(date +%s)" -lt "$deadline" ] || report "$service.service is not ready after $timeout seconds, and keeps trying"
		sleep 0.2
	done
}

report() {
	journalctl --no-pager --output cat --unit "$service" --since "$since" --lines 12 >&2 || true
	fail "$1. To check this machine, run: muster doctor"
}

has_failed() { printf '%s\n' "$findings" | grep -Eq "^($1)  +failed"; }

# verify runs the doctor, and fails unless this machine can run pods. Other findings are only shown.
verify() {
	find_data
	say 'checking this machine'
	deadline=$(($(date +%s) + 20))
	# The node is registered, but may still be setting up its network.
	until health=$(muster health --data-dir "$data_dir" 2>&1) && health=''; do
		[ "$(date +%s)" -lt "$deadline" ] && ! printf %s "$health" | grep -q '  last error  ' || break
		sleep 0.2
	done
	findings=$(muster doctor --data-dir "$data_dir" 2>/dev/null) || {
		sleep 2 # The other nodes may not have their routes to a new node yet.
		findings=$(muster doctor --data-dir "$data_dir" 2>/dev/null) || true
	}
	printf '%s\n' "$findings" | awk -F '  +' 'NR > 1 && $1 != "" {show = $2 != "ok"} show' >&2
	# If another member is down, the pod network to that member fails through no fault of this machine.
	if has_failed 'cgroups|containerd|service|pod traffic|dns' || { has_failed 'pod network' && ! has_failed members; }; then
		fail "Muster is installed and $service.service is running, but pods will not work here. Fix the failed checks above, then run: muster doctor"
	fi
	[ -n "$health" ] || return 0
	printf '%s\n' "$health" | grep -v '  ok  ' >&2
	fail "Muster is installed and $service.service is running, but it is not healthy. Fix the cause above, then run: muster health"
}

# write_kubeconfig leaves an existing kubeconfig as it is, because that may be for another cluster.
write_kubeconfig() {
	kubeconfig=~root/.kube/config written=''
	find_data
	[ "$service" != muster-agent ] && [ ! -e "$kubeconfig" ] || return 0
	! muster kubeconfig --server-dir "$server_dir" --output "$kubeconfig" >/dev/null 2>&1 || written=yes
}

next_steps() {
	if [ "$service" = muster-agent ]; then
		say 'this machine is a node. To see it, run on a server: kubectl get nodes'
		return
	fi
	say "Muster is running. As root, try:"
	[ -n "$written" ] || echo "  export KUBECONFIG=$server_dir/kubeconfig"
	echo '  kubectl get nodes'
	echo '  muster dashboard       # a link to the web dashboard'
	echo '  muster token create    # a token to add nodes; add --role server for servers'
}

main() {
	parse "$@"
	check_machine
	choose_service
	read_proxy
	check_containerd_package
	check_containerd_version
	if [ -n "$inspect" ]; then
		printf '%s\n' "architecture=$architecture" "pattern=$pattern" "service=$service" "member=$member" \
			"data_dir=$data_dir" "server_dir=$server_dir" "node_dir=$node_dir"
		return
	fi
	work=$(mktemp -d)
	trap 'rm -rf "$work"' EXIT
	trap 'exit 130' INT TERM
	download
	versions=$(echo /usr/libexec/muster/*)
	install_package
	check_containerd_version # The package manager may have just installed containerd.
	save_proxy
	configure
	if [ -z "$start" ]; then
		say "Muster is installed. To start it, run: systemctl enable --now $service"
		return
	fi
	if systemctl --quiet is-active "$service"; then
		say "$service.service is already running. To follow an upgrade, run on a server: muster upgrade status"
		[ -z "$settings" ] || say "to apply a changed configuration, run: systemctl restart $service"
		# An upgrade restarts the service, and has its own health checks.
		[ "$versions" != "$(echo /usr/libexec/muster/*)" ] || verify
		return
	fi
	start_service
	write_kubeconfig
	verify
	next_steps
}

# A download that was cut short lacks the closing brace, and runs nothing. No command may read the
# script from standard input.
{ main "$@" </dev/null; }
