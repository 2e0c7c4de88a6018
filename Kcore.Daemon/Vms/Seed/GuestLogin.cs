using System.Collections.Immutable;
using System.Security.Cryptography;
using System.Text;
using Kcore.Daemon.Vms.Records;

namespace Kcore.Daemon.Vms.Seed;

/// <summary>
/// Writes the script that gives an existing guest new SSH keys or a password. cloud-init does this only for a new instance id, and then also creates new host
/// keys and repeats the commands of the user data. It never removes a key.
/// </summary>
internal static class GuestLogin
{
    /// <summary>The guest notes each change that it has made. Keys and passwords that its users set afterwards therefore stay.</summary>
    private const string Functions =
        """
        #!/bin/sh
        # At the first boot, the users do not exist yet. cloud-init runs this script again when it has created them.
        state=/var/lib/cloud/instance
        [ -e "$state/sem/config_ssh" ] || exit 0
        umask 077

        # The default user of the image. If the user data has replaced it, the first ordinary user.
        user=$(cat /etc/cloud/cloud.cfg /etc/cloud/cloud.cfg.d/*.cfg 2> /dev/null | tr -d "\"'" \
          | awk '$1 == "default_user:" { inside = 1 } inside && $1 == "name:" { name = $2; inside = 0 } END { print name }')
        grep -q "^$user:" /etc/passwd || user=$(awk -F: '$3 >= 1000 && $3 < 60000 { print $1; exit }' /etc/passwd)
        user=${user:-root}

        # Arguments: the function that makes the change, the id of the change, and the input of the function in Base64.
        once() {
          [ "$(cat "$state/kcore-$1" 2> /dev/null)" != "$2" ] || return 0
          if "$1" "$(echo "$3" | base64 -d)" && sync && echo "$2" > "$state/kcore-$1"; then
            echo "kcore: user $user has the new $1" > /dev/console
          else
            echo "kcore: user $user did not get the new $1" > /dev/console
          fi
        }

        folder_of() {
          awk -F: -v user="$1" '$1 == user { print $6 "/.ssh"; exit }' /etc/passwd
        }

        # Arguments: the user, and the new content of the file.
        write_keys() {
          folder=$(folder_of "$1")
          mkdir -p "$folder" && rm -f "$folder/kcore" && printf '%s\n' "$2" > "$folder/kcore" || return 1
          chown -h "$(awk -F: -v user="$1" '$1 == user { print $3 ":" $4; exit }' /etc/passwd)" "$folder" "$folder/kcore" || return 1
          mv -f "$folder/kcore" "$folder/authorized_keys" || return 1
          restorecon -R "$folder" 2> /dev/null || true
        }

        # cloud-init has also given the old keys to root, usually with a command that refuses the login. Without this command, root gets the new keys too.
        keys() {
          key='AAAA[0-9A-Za-z+/]\{40,\}'
          old=$(grep "^[^#]*$key" "$(folder_of "$user")/authorized_keys" 2> /dev/null)
          root=$(folder_of root)/authorized_keys
          if [ "$user" != root ] && [ -n "$old" ] && [ -f "$root" ]; then
            write_keys root "$(grep -vF "$(echo "$old" | grep -o "$key")" "$root"; grep -qxF "$old" "$root" && printf %s "$1")" || return 1
          fi
          write_keys "$user" "$1"
        }

        password() {
          printf '%s:%s\n' "$user" "$1" | chpasswd -e
        }

        """;

    /// <returns>Null if the VM has the keys with which it was created, and no password.</returns>
    public static string? ScriptFor(VmRecord vm)
    {
        ImmutableArray<string> calls =
        [
            .. vm.Spec.SshKeysRevision == 0 ? [] : (string[])[Call("keys", string.Join('\n', vm.Spec.SshKeys), vm.Spec.SshKeysRevision)],
            .. vm.Spec.PasswordHash is null ? [] : (string[])[Call("password", vm.Spec.PasswordHash, revision: 0)],
        ];
        return calls.IsEmpty ? null : Functions + string.Concat(calls);
    }

    /// <summary>Base64 keeps the comments of keys from being read as YAML or as commands.</summary>
    private static string Call(string function, string input, int revision)
    {
        byte[] bytes = Encoding.UTF8.GetBytes(input);
        return $"once {function} {revision}-{Convert.ToHexStringLower(SHA256.HashData(bytes))} {Convert.ToBase64String(bytes)}\n";
    }
}
