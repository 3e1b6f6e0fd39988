# shellcheck shell=sh disable=SC2154 # The package machine sets config and lock, and the caller sets server_dir.
# The functions that a restore calls in a machine's root shell. Loading them changes nothing.

print_restored_file() { cat "$server_dir/restored-file" 2>/dev/null || true; }

forget_source() { rm -rf "$server_dir"/restored-from.* "$server_dir.backup"; }

# forget_taint TAINT removes the last taint from the configuration, so that a recreated Node does not get it again.
forget_taint() { sed -i -e "\\|^register-with-taints: $1\$|d" -e "s|^\\(register-with-taints: .*\\),$1\$|\\1|" "$config"; }

# restore_server KEYS CREDENTIALS CA REQUIRED FILE FLAG... creates the server's data directory, or leaves nothing.
# The first three may be empty. REQUIRED may contain "volumes" and "images". Call it in a subshell.
restore_server() {
	keys=$1 credentials=$2 ca=$3 required=$4 file=$5
	shift 5
	umask 077
	exec 9>>"$lock"
	flock 9
	if [ -n "$(ls -A "$server_dir" 2>/dev/null)" ]; then
		echo "$server_dir is not empty: move it away, or run \`muster uninstall\` on the machine"
		return 1
	fi
	# /run is in memory, so the recovery key never reaches the disk from here.
	secrets=/run/muster-restore
	staged=$server_dir.restoring
	trap 'rm -rf "$secrets" "$staged"' EXIT
	trap 'exit 1' HUP INT TERM
	rm -rf "$secrets" "$staged"
	mkdir "$secrets" || return
	[ -z "$keys" ] || { printf %s "$keys" >$secrets/key && set -- "$@" --key-file $secrets/key; } || return
	[ -z "$credentials" ] || { printf %s "$credentials" >$secrets/s3 && set -- "$@" --backup-s3-credentials-file $secrets/s3; } || return
	[ -z "$ca" ] || { printf %s "$ca" >$secrets/ca && set -- "$@" --backup-s3-ca-file $secrets/ca; } || return
	# The steps after the first empty line of the output are for a manual restore.
	{ with_proxy muster backup restore-cluster "$file" --data-dir "$staged" "$@" 9>&- || : >$secrets/failed; } | sed -u '/^$/,$d'
	check_restored || return
	basename "$file" >"$staged/restored-file" && sync "$staged/restored-file" "$staged" || return
	mv -T "$staged" "$server_dir" && sync "$(dirname "$server_dir")"
}

# The command also fails after it has restored everything except some volumes.
check_restored() {
	[ -f "$staged/membership.json" ] || return
	case $required in *volumes*) [ ! -e $secrets/failed ] || return ;; esac
	case $required in *images*) [ -d "$staged/images" ] || return ;; esac
}

# with_proxy COMMAND... runs a command with the service's proxy settings.
with_proxy() (
	for name in HTTPS_PROXY HTTP_PROXY NO_PROXY; do
		value=$(sed -nE "s/^$name=\"?([^\"]*)\"?\$/\\1/p" /etc/muster/environment 2>/dev/null)
		[ -z "$value" ] || export "$name=$value"
	done
	exec "$@"
)
