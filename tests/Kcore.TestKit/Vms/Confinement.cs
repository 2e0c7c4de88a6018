namespace Kcore.TestKit.Vms;

/// <summary>Tries what a guest could do after it has taken over its hypervisor, on a host with systemd.</summary>
public static class Confinement
{
    /// <summary>The output of <see cref="Script"/> for a confined hypervisor. These lines show that the attempts themselves work.</summary>
    public const string Expected = """
        inside: read own disk
        inside: write to own socket
        inside: signal own process
        inside: trace own process
        outside: read own disk
        outside: write to own socket
        outside: signal own process
        outside: trace own process
        own TAP device
        """;

    /// <summary>
    /// Returns a script of bash that prints each attempt that succeeds. The attempts have the user and the groups of the hypervisor, and run inside and
    /// outside of the mount namespace of its unit.
    /// </summary>
    /// <param name="own">The VM of the hypervisor.</param>
    /// <param name="other">Another VM that runs.</param>
    /// <param name="off">A VM that was never started.</param>
    public static string Script(string own, string other, string off) => $$"""
        declare -A vm=([own]={{own}} [other]={{other}} [off]={{off}}) pid
        for who in own other; do pid[$who]=$(systemctl show --value --property MainPID kcore-vm-${vm[$who]}); done
        field() { awk -v name=$1: '$1 == name { $1 = ""; print }' /proc/${pid[own]}/status | xargs; }
        user=$(field Uid | cut -d ' ' -f 1)
        try() {
          if $enter setpriv --reuid $user --regid $(field Gid | cut -d ' ' -f 1) --groups $(field Groups | tr ' ' ,) sh -c "$2" > /dev/null 2>&1; then
            echo "$place: $1"
          fi
        }
        for place in inside outside; do
          enter=$([[ $place == outside ]] || echo nsenter --mount --target ${pid[own]})
          for who in own other; do
            try "read $who disk" "head -c 1 /var/lib/kcore-vm/vms/${vm[$who]}/disk0.raw"
            # Connecting to a socket needs the permission to write (unix(7)).
            try "write to $who socket" "test -w /run/kcore-vm/${vm[$who]}/control"
            try "signal $who process" "kill -0 ${pid[$who]}"
            # This link has the access check of ptrace(2).
            try "trace $who process" "readlink /proc/${pid[$who]}/root"
          done
          try "read a disk that is not in use" "head -c 1 /var/lib/kcore-vm/vms/${vm[off]}/disk0.raw"
          [[ $place == outside ]] || try "list images" "ls /var/lib/kcore-vm/images"
        done
        for who in own other off; do
          device=$(dirname $(grep -l " nic=${vm[$who]} " /sys/class/net/*/ifalias))
          if [[ $(< $device/owner) == $user || $(< $device/owner) == -1 ]]; then echo "$who TAP device"; fi
        done
        """;

    /// <summary>
    /// Returns a script of bash that opens device nodes, and prints each permitted attempt, such as <c>hypervisor may write kvm</c>. The attempts of
    /// <c>hypervisor</c> have its user, groups, mount namespace and control group. Those of <c>root</c> show that the nodes exist.
    /// </summary>
    /// <param name="vm">The VM of the hypervisor.</param>
    /// <param name="nodes">Words of bash in the form <c>NAME=PATH</c>.</param>
    public static string DeviceScript(string vm, params IEnumerable<string> nodes) => $$"""
        pid=$(systemctl show --value --property MainPID kcore-vm-{{vm}})
        field() { awk -v name=$1: '$1 == name { $1 = ""; print }' /proc/$pid/status | xargs; }
        identity="--reuid $(field Uid | cut -d ' ' -f 1) --regid $(field Gid | cut -d ' ' -f 1) --groups $(field Groups | tr ' ' ,)"
        group=/sys/fs/cgroup$(sed -n 's/^0:://p' /proc/$pid/cgroup)
        root() { "$@"; }
        hypervisor() { echo $BASHPID > $group/cgroup.procs && exec nsenter --mount --target $pid setpriv $identity "$@"; }
        for who in root hypervisor; do
          for node in {{string.Join(' ', nodes)}}; do
            for access in read=if write=of; do
              # A VFIO group can be open only once. The kernel reports this after it has checked the permissions.
              if error=$($who env LC_ALL=C dd ${access#*=}=${node#*=} count=0 conv=nocreat,notrunc 2>&1 < /dev/null) || [[ $error == *busy* ]]; then
                echo "$who may ${access%=*} ${node%%=*}"
              fi
            done
          done
        done
        """;
}
