# shellcheck shell=bash
# The keys of build-repo, which defines `die` and `warn`.

# The fingerprints of the primary keys, and the options that make gpg sign with them or with their subkeys.
FINGERPRINTS=()
SIGNERS=()

# The agent of gpg must not inherit the lock of the repository.
gpg() { command gpg --batch --quiet "$@" 9>&-; }

# Prints one line for a primary key, and one for each subkey: fingerprint, state, whether it can sign here, and the time at which it expires.
# The state is the first that applies of revoked, algorithm, expired, sha1 and good. Debian 13 accepts only the last one. Its rules are in
# /usr/share/apt/default-sequoia.config, and the fields of gpg are in doc/DETAILS of GnuPG.
key_states() {
  local weak
  # The ids of the keys whose newest binding uses MD5, SHA-1, RIPEMD-160 or SHA-224. Class 0x30 revokes a user id.
  weak=$(gpg --export-options export-minimal --export "$1" | gpg --list-packets |
    awk '/^\tkeyid: / { id = $2 } /sigclass/ { class = $NF } /digest algo (1|2|3|11)[,)]/ && class != "0x30" { printf "%s ", id }')
  gpg --with-colons --list-options show-unusable-subkeys --list-secret-keys "$1" | awk -F: -v weak="$weak" '
    $1 == "sec" || $1 == "ssb" {
      strong = ($4 == 1 && $3 >= 2048) || $17 ~ /^(ed25519|nistp(256|384|521))$/
      state = $2 == "r" ? "revoked" : !strong ? "algorithm" : $2 == "e" ? "expired" : index(weak, $5) ? "sha1" : "good"
      line = state " " ($12 ~ /s/ && $15 != "#" ? "signs" : "-") " " $7
    }
    $1 == "fpr" && line { print $10, line; line = "" }'
}

# add_key KEY: adds a file or an id to FINGERPRINTS and SIGNERS. All subkeys that can sign do so, because a host may not know the newest one yet.
add_key() {
  local key=$1 listing found primary fingerprint state signs expires prepare='' after='' signers=() lapsed=()
  local create="gpg --quick-generate-key 'Kcore repository' ed25519 sign 3y"
  if [[ -f $key ]]; then
    listing=$(gpg --with-colons --show-keys "$key" 2> /dev/null) || true
  else
    listing=$(gpg --with-colons --list-secret-keys -- "$key" 2> /dev/null) ||
      die "'$key' is neither a file nor a secret key in the keyring of $(id -un)" "gpg --list-secret-keys"
  fi
  mapfile -t found < <(awk -F: '$1 == "fpr" && last == "sec" { print $10 } { last = $1 }' <<< "$listing")
  [[ ${#found[@]} -gt 0 ]] || die "'$key' contains no secret key" "gpg --list-secret-keys"
  [[ ${#found[@]} -eq 1 ]] || die "'$key' has ${#found[@]} secret keys, but --key takes one: ${found[*]}"
  primary=${found[0]}
  if [[ -f $key ]]; then
    gpg --import "$key" || die "gpg cannot import '$key'"
    prepare="gpg --import ${key@Q} && " after="; repair it in your keyring, and then use --key $primary"
  fi

  local renew="gpg --cert-digest-algo SHA512 --quick-set-expire $primary 3y"
  while read -r fingerprint state signs expires; do
    if [[ $fingerprint == "$primary" ]]; then
      case $state in
        revoked) die "the key $primary is revoked" "$create" ;;
        algorithm) die "the key $primary must be Ed25519, ECDSA with a NIST curve, or RSA with at least 2048 bits" "$create" ;;
        expired) die "the key $primary has expired$after" "$prepare$renew" ;;
        sha1) die "the key $primary is bound with SHA-1 or another weak hash, which Debian 13 refuses$after" "$prepare$renew" ;;
      esac
    fi
    [[ $signs != signs || $state != expired ]] || lapsed+=("$fingerprint")
    [[ $state == good && ($signs == signs || $fingerprint == "$primary") ]] || continue
    [[ $signs != signs ]] || signers+=(--local-user "$fingerprint!")
    if [[ -n $expires && $expires -lt $((EPOCHSECONDS + 180 * 86400)) ]]; then
      warn "the key $fingerprint expires on $(date --utc --date="@$expires" +%F); hosts need the renewed key before that day"
    fi
  done < <(key_states "$primary")
  if [[ ${#signers[@]} -eq 0 ]]; then
    [[ ${#lapsed[@]} -eq 0 ]] || die "the signing subkey of $primary has expired$after" "$prepare$renew ${lapsed[*]}"
    die "the key $primary has no secret signing key that Debian 13 accepts$after" \
      "${prepare}gpg --cert-digest-algo SHA512 --quick-add-key $primary ed25519 sign 3y"
  fi
  FINGERPRINTS+=("$primary")
  SIGNERS+=("${signers[@]}")
}

# Prints the public keys in the binary format that Signed-By expects. Their order does not depend on that of the arguments.
public_keys() {
  local fingerprint
  for fingerprint in $(printf '%s\n' "${FINGERPRINTS[@]}" | sort -u); do
    gpg --export-options export-minimal --export "$fingerprint"
  done
}

# sign OPTION...: gpg's agent asks for the passphrase, if the key has one.
sign() { gpg --yes --digest-algo SHA512 "${SIGNERS[@]}" "$@" || die "gpg cannot sign with ${FINGERPRINTS[*]}; a key with a passphrase needs a terminal"; }
