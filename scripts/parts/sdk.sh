# shellcheck shell=bash
# Finds and configures the .NET SDK and Node.js.

# No process of the build may outlive the command that started it, so use no MSBuild nodes. Also send no telemetry.
export DOTNET_CLI_TELEMETRY_OPTOUT=1 DOTNET_NOLOGO=1 DOTNET_CLI_WORKLOAD_UPDATE_NOTIFY_DISABLE=true
# Run the SDK without ICU, because a minimal Debian has none. Neither the build nor the programs depend on a culture.
export DOTNET_SYSTEM_GLOBALIZATION_INVARIANT=1
# Compilers and tests end before profile-guided optimization pays off.
export DOTNET_TieredPGO=0
# They also compile many methods just in time, and this protection costs system calls for each.
export DOTNET_EnableWriteXorExecute=0
export MSBUILDDISABLENODEREUSE=1 DOTNET_CLI_USE_MSBUILD_SERVER=0
# All projects share one compiler process, because it takes long to start. With this name, no other build uses the process.
export UseSharedCompilation=true SharedCompilationId=kcore-$$

# For compilers and for tests that run no daemon. They allocate much, and are faster with few garbage collections.
collect_rarely() { export DOTNET_GCgen0size=0x8000000 DOTNET_gcConcurrent=0 DOTNET_GCDynamicAdaptationMode=0; }

stop_compiler() {
  local pid
  for pid in $(pgrep -f -- "-pipename:$SharedCompilationId\$" 2>/dev/null); do
    kill "$pid" 2>/dev/null || true
  done
  # The compiler process leaves its socket behind.
  rm -f "/tmp/$SharedCompilationId"
}

# Puts an SDK that satisfies global.json on PATH, or says how to install one. The programs in out/dev find their runtime by DOTNET_ROOT.
need_sdk() {
  local dotnet sdks home=$HOME
  # sudo drops the PATH of the user.
  [[ -z ${SUDO_USER:-} ]] || home=$(getent passwd "$SUDO_USER" | cut -d: -f6) || true
  for dotnet in "$(command -v dotnet)" "${DOTNET_ROOT:-}/dotnet" {"$HOME","$home"}/.dotnet/dotnet /usr/{share,lib,local/share}/dotnet/dotnet
  do
    [[ -f $dotnet ]] || continue
    if sdks=$("$dotnet" --version 2>&1 && "$dotnet" --list-sdks); then
      # The last line is like "11.0.100 [/usr/share/dotnet/sdk]".
      sdks=${sdks##*\[}
      export DOTNET_ROOT=${sdks%/sdk]}
      PATH=$DOTNET_ROOT:$PATH
      return
    fi
    printf 'dev: %s cannot build this repository. It reports:\n%s\n\n' "$dotnet" "  ${sdks//$'\n'/$'\n  '}" >&2
  done
  cat >&2 <<'TEXT'
dev: the .NET 11 SDK is missing. This command installs it in ~/.dotnet, where ./dev also finds it under sudo:

  curl -fsSL https://dot.net/v1/dotnet-install.sh | bash -s -- --channel 11.0

Microsoft also has a Debian package: https://learn.microsoft.com/dotnet/core/install/linux-debian
TEXT
  exit 1
}

# Node.js bundles the web UI. Debian's package is too old.
need_node() {
  local version
  version=$(node --version 2> /dev/null) || true
  [[ $version =~ ^v([0-9]+) && ${BASH_REMATCH[1]} -ge 26 ]] && return
  echo "dev: Node.js 26 or later is missing${version:+ (found $version)}. Install it in /usr/local, where sudo also finds it:" >&2
  echo "https://nodejs.org/en/download" >&2
  exit 1
}
