# shellcheck shell=sh
# The functions that `muster machine` calls in a machine's root shell. Loading them changes nothing.
export LC_ALL=C PATH="$PATH:/usr/sbin:/sbin"
umask 022
config=/etc/muster/muster.yaml
lock=/run/muster-machine.lock
# /run is in memory, so a token never reaches the disk.
token_file=/run/muster-machine.token
uploads=/var/cache/muster-machine

print_facts() {
	echo "hostname=$(uname -n)"
	date +time=%s
	readlink -f /usr/bin/muster | sed -n 's|^/usr/libexec/muster/\(.*\)/muster$|version=v\1|p' | tr '~' -
}

is_idle() { [ ! -e $lock ] || flock -n $lock true; }
await_idle() { flock -w 900 $lock true; }

# enter_upload_dir creates a private directory, which is deleted when the session ends.
enter_upload_dir() {
	rm -rf $uploads.*
	upload_dir=$(mktemp -d $uploads.XXXXXX) || return
	trap 'rm -rf "$upload_dir"' EXIT
	trap 'exit 1' HUP INT PIPE TERM
	cd "$upload_dir" || return
}

is_new() { sh install.sh --inspect --set join-file=$token_file | grep -qx member=; }

# forget_token also stops a service that has not joined, because a server without a token would create a cluster.
forget_token() {
	rm -f $token_file
	[ -f $config ] || return 0
	if is_new; then
		for unit in muster muster-server muster-agent; do
			systemctl --quiet disable --now $unit 2>/dev/null || true
		done
		sed -i -E '/^join(-file)?:/d' $config
	else
		sed -i "\\|^join-file: $token_file\$|d" $config
	fi
}

# forget_other_roles ROLE removes the keys that an earlier run has set for another role, which the service would reject.
forget_other_roles() {
	case $1 in
	node) keys='advertise-address' ;;
	server) keys='node-ip|overlay' ;;
	*) keys='node-ip' ;;
	esac
	[ ! -f $config ] || sed -i -E "/^($keys):/d" $config
}

# run_install TOKEN OPTION... runs install.sh. TOKEN may be empty. Call it in a subshell.
run_install() {
	(umask 077 && : >>$lock)
	exec 9>>$lock
	flock 9
	forget_token
	trap forget_token EXIT
	trap 'exit 1' HUP INT TERM
	[ -z "$1" ] || (umask 077 && printf %s "$1" >$token_file) || return
	shift
	sh install.sh "$@" 9>&-
}

# can_connect HOST PORT
# shellcheck disable=SC2016 # bash expands the arguments.
can_connect() { timeout 5 bash -c ': <"/dev/tcp/$0/$1"' "$1" "$2"; }

# print_membership finds a member's data without install.sh.
print_membership() {
	dir=$(sed -nE 's/^data-dir: *["'\'']?([^"'\''#]*[^"'\''#[:space:]]).*/\1/p' $config 2>/dev/null | tail -n 1)
	dir=/${dir#/}
	[ "$dir" != / ] || dir=/var/lib/muster
	echo "data_dir=$dir"
	for file in "$dir/membership.json" "$dir/agent/membership.json" "$dir/server/membership.json"; do
		[ ! -e "$file" ] || echo "file=$file"
	done
	! systemctl --quiet is-enabled muster 2>/dev/null || echo role=both
}

# uninstall DATA_DIR also sets the configuration aside, because the next installation may have another role.
uninstall() {
	muster uninstall --yes --data-dir "$1" >/dev/null || return
	[ ! -d "$1" ] || echo "kept $1, which has volume data, files that Muster did not create, or a separate disk"
	[ ! -f $config ] || sed -i.removed -E '/^(#|$|data-dir:)/!d' $config
}

# forget_address removes the address that an earlier installation has configured.
forget_address() { [ ! -f $config ] || sed -i '/^advertise-address:/d' $config; }

# wake SERVICE
wake() { systemctl --quiet enable "$1" && systemctl --no-block start "$1"; }

# list_volumes DATA_DIR
list_volumes() { ls "$1/agent/volumes" "$1/agent/agent/volumes" 2>/dev/null || true; }

# set_server_aside DIR keeps a removed server's data. The files that mark a member go last, so that it can be repeated.
set_server_aside() {
	aside=$(mktemp -d "$1/removed.XXXXXX") || return
	find "$1" -mindepth 1 -maxdepth 1 ! -name 'removed.*' ! -name backups ! -name images ! -name lost+found ! -name membership.json ! -name kubeconfig \
		-exec mv -t "$aside" {} + || return
	find "$1" -mindepth 1 -maxdepth 1 \( -name membership.json -o -name kubeconfig \) -exec mv -t "$aside" {} +
}
