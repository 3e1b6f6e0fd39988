#!/bin/sh
# Encrypts the fixtures with the real sops, and records what it decrypts. The keys in this directory protect nothing.
set -eu
cd "$(dirname "$0")"
export SOPS_AGE_KEY_FILE=key.txt
first=$(sed -n 's/^# public key: //p' key.txt)
second=$(sed -n 's/^# public key: //p' second-key.txt)

# fixture NAME PLAINTEXT FLAG…
fixture() {
	name=$1 plain=$2
	shift 2
	sops encrypt --age "$first" "$@" "plain/$plain" >"encrypted/$name"
	sops decrypt "encrypted/$name" >"decrypted/$name"
}
configured() {
	printf 'creation_rules:\n- age: %s\n  %s\n' "$first" "$3" >config.yaml
	sops --config config.yaml encrypt "plain/$2" >"encrypted/$1"
	sops decrypt "encrypted/$1" >"decrypted/$1"
	rm config.yaml
}

mkdir -p encrypted decrypted
fixture all.env values.env
fixture all.yaml values.yaml
fixture all.json values.json
fixture binary.enc binary
fixture recipients.env values.env --age "$second,$first"
fixture regex.yaml secret.yaml --encrypted-regex '^(data|stringData)$'
fixture unencrypted-regex.env values.env --unencrypted-regex '^(USER|EMPTY)$'
fixture suffix.json values.json --encrypted-suffix word
fixture bom.env bom.env
fixture bom-utf16.env bom-utf16.env
fixture bom.yaml bom.yaml
fixture bom.enc bom.env --input-type binary --output-type binary
configured comment.yaml secret.yaml 'encrypted_comment_regex: sops:enc'
configured unencrypted-comment.yaml secret.yaml 'unencrypted_comment_regex: sops:enc'
configured mac-only.yaml secret.yaml "encrypted_regex: ^stringData$
  mac_only_encrypted: true"
sops encrypt --age "$first" --input-type dotenv --output-type json plain/values.env >encrypted/converted.env.enc
sops decrypt --input-type json --output-type dotenv encrypted/converted.env.enc >decrypted/converted.env.enc
