# shellcheck shell=bash
# Functions of the scripts that build packages. The scripts run in the root of the source tree.

# Root may build the tree of another user. git refuses this by default.
git() { command git -c safe.directory='*' "$@"; }

release_number() {
  grep -oP '<Version>\K[^<]+' Directory.Build.props || { echo "${0##*/}: no <Version> in Directory.Build.props" >&2; return 1; }
}

# Prints the time of the commit, in seconds. Each commit has a later time than its parents, also after a rebase or with a wrong clock.
commit_time() {
  # A directory above may belong to another repository, so look for .git here.
  if [[ -e .git ]]; then
    git rev-list --topo-order --reverse --timestamp --parents HEAD |
      awk '{ t = $1; for (i = 3; i <= NF; i++) if (at[$i] >= t) t = at[$i] + 1; at[$2] = t } END { printf "%.0f\n", t }'
  else
    # git archive writes the time into this file. A copy of a working tree has only the date of the changelog.
    grep -xE '[0-9]+' packaging/commit-time || date --date="$(sed -n '/^ -- /{s/.*>  //p;q}' packaging/debian/changelog)" +%s
  fi
}

# Prints the files of the manual: the README, all of docs/, and every file that their relative links reach, directly or through other pages.
manual_files() {
  local file found pages
  local -A seen=()
  mapfile -t found < <(find README.md docs -type f)
  while true; do
    pages=()
    for file in "${found[@]}"; do
      [[ -f $file && -z ${seen[$file]:-} ]] || continue
      seen[$file]=1
      echo "$file"
      [[ $file != *.md ]] || pages+=("./$file")
    done
    [[ ${#pages[@]} -gt 0 ]] || return 0
    mapfile -t found < <(grep -oHP '\]\(\K[^():#/ ][^():# ]*(?=[#)])' "${pages[@]}" | sed 's|[^/]*:||' |
      xargs -r -d '\n' realpath --canonicalize-missing --no-symlinks --relative-to=.)
  done
}

# library_dependencies ROOT ARCHITECTURE PROGRAM...: prints the C libraries that the programs need, with the versions from their ELF files.
# dpkg-shlibdeps cannot see OpenSSL and SQLite, which .NET loads at run time, so the control files name them.
library_dependencies() {
  local work=${1%/*} root=${1##*/} arch=$2 programs=("${@:3}") cross=() found
  [[ $arch == "$(dpkg --print-architecture)" ]] || cross=("-l/usr/$(dpkg-architecture --host-arch "$arch" --query DEB_HOST_GNU_TYPE 2>/dev/null)/lib")
  mkdir -p "$work/debian"
  printf 'Source: kcore\n\nPackage: kcore\nArchitecture: %s\n' "$arch" > "$work/debian/control"
  found=$(cd "$work" && DEB_HOST_ARCH=$arch dpkg-shlibdeps -O --ignore-missing-info "${cross[@]}" "${programs[@]/#/-e$root/}" 2>/dev/null |
    sed -n "s/:$arch//g; s/^shlibs:Depends=//p")
  [[ -n $found ]] || { echo "${0##*/}: dpkg-shlibdeps found no library" >&2; return 1; }
  echo "$found"
}

# split_symbols NAME.deb SYSTEM PROGRAM...: moves the symbols of the programs of a package to NAME.symbols/PROGRAM.debug.
split_symbols() {
  local symbols=${1%.deb}.symbols objcopy=$2-objcopy program
  mkdir -p "$symbols"
  for program in "${@:3}"; do
    "$objcopy" --only-keep-debug "$program" "$symbols/${program##*/}.debug"
    # The section .comment names the compilers. Packages of Debian do not contain it.
    "$objcopy" --strip-unneeded --remove-section=.comment "$program"
  done
}

# pack ROOT CONTROL DEB TIME [NAME=VALUE]...: writes the package DEB with the files in ROOT. Each value replaces @NAME@ in the file CONTROL.
# All files get the time TIME, so that the same sources give the same package.
pack() {
  local root=$1 control deb=$3 time=${SOURCE_DATE_EPOCH:-$4} size field
  control=$(< "$2")
  install -d -m 0755 "$root/DEBIAN"
  # Do not use du, because its result depends on the file system.
  size=$(find "$root" -path "$root/DEBIAN" -prune -o -printf '%y %s\n' | awk '{ size += $1 == "f" ? int(($2 + 1023) / 1024) : 1 } END { print size }')
  for field in "${@:5}" "SIZE=$size"; do
    control=${control//"@${field%%=*}@"/"${field#*=}"}
  done
  echo "$control" > "$root/DEBIAN/control"
  [[ ! -d $root/etc ]] || (cd "$root" && find etc -type f -printf '/%p\n' | LC_ALL=C sort) > "$root/DEBIAN/conffiles"
  (cd "$root" && find usr -type f -print0 | LC_ALL=C sort -z | xargs -0 md5sum) > "$root/DEBIAN/md5sums"
  find "$root" -exec touch --no-dereference --date="@$time" {} +
  # Use zstd, which Debian 12 can read. It takes a few seconds to pack and to install, while xz takes a minute.
  SOURCE_DATE_EPOCH=$time dpkg-deb --build --root-owner-group -Zzstd -z12 "$root" "$deb.new" > /dev/null
  mv "$deb.new" "$deb"
}

# replace_earlier DIRECTORY/NAME_VERSION_ARCHITECTURE.deb: deletes the other builds of this package, and makes DIRECTORY/NAME.deb a link to this one.
replace_earlier() {
  local directory=${1%/*} file=${1##*/}
  find "$directory" -maxdepth 1 -name "${file%%_*}_*.deb" -not -name "$file" -delete
  find "$directory" -maxdepth 1 -name "${file%%_*}_*.symbols" -not -name "${file%.deb}.symbols" -exec rm -r {} +
  ln -sf "$file" "$directory/${file%%_*}.deb"
  echo "deb: $1 ($(du -h "$1" | cut -f1))"
}
