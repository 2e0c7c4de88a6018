using System.Collections.Immutable;
using System.Globalization;
using Kcore.Ctl.Commands.Arguments;

namespace Kcore.Ctl.Commands.Typos;

/// <summary>Commands of qm, virsh, incus, kubectl and docker whose counterpart has other words or another order.</summary>
internal static class ForeignPhrases
{
    /// <summary>
    /// A pattern matches the beginning of a command line, and earlier rows are tried first. A bar separates alternatives for one word.
    /// A star matches a value, and the counterpart has the first value as <c>{0}</c>.
    /// </summary>
    private static readonly (string Pattern, string Counterpart)[] Rows =
    [
        // Commands that only read.
        ("ps", "get vms"),
        ("get|list|ls --name", "get vms --output name"),
        ("watch", "get vms --watch"),
        ("log", "logs"),
        ("vm logs", "logs"),
        ("status cluster", "cluster status"),
        ("cluster ls|list|show|get|info", "cluster status"),
        ("cluster-info", "cluster status"),
        ("config view|current-context|get-contexts", "cluster status"),
        ("config show *", "get vms {0} --output yaml"),
        ("dumpxml *", "get vms {0} --output yaml"),
        ("info|status *", "describe {0}"),
        ("info", "status"),
        ("dominfo|domstate|domifaddr|domiflist|pending *", "describe vm {0}"),
        ("domblklist", "get disks"),
        ("domstats", "top"),
        ("listsnapshot|snapshot-list", "get snapshots"),
        ("snapshot list|ls", "get snapshots"),
        ("snapshot show|info *", "get snapshots {0}"),
        ("nodeinfo", "describe node"),
        ("nodedev-list", "get devices"),
        ("net-list", "get networks"),
        ("net-info *", "describe network {0}"),
        ("net-dumpxml *", "get networks {0} --output yaml"),
        ("net-dhcp-leases *", "get ips --network {0}"),
        ("network list-leases *", "get ips --network {0}"),
        ("pool-list", "get storages"),
        ("vol-list *", "get disks"),
        ("operation list|ls", "get tasks"),
        ("health|check", "doctor"),
        ("login|logon|signin", "ui"),

        // Commands that change something.
        ("run * --image", "create vm {0} --image"),
        ("run|launch *", "create vm --image {0}"),
        ("run|launch", "create vm"),
        ("define|importovf", "import vm --help"),
        ("reset *", "restart vm {0} --force"),
        ("exec|shell", "ssh"),
        ("guest exec", "ssh"),
        ("vm ssh", "ssh"),
        ("terminal", "console vm"),
        ("vncdisplay|domdisplay *", "console vm {0} --graphical"),
        ("setvcpus * *", "set vm {0} --cpus {1}"),
        ("setmem|setmaxmem * *G", "set vm {0} --memory {1}G"),
        ("config set * limits.cpu=*", "set vm {0} --cpus {1}"),
        ("config set * limits.cpu *", "set vm {0} --cpus {1}"),
        ("config set * limits.memory=*", "set vm {0} --memory {1}"),
        ("config set * limits.memory *", "set vm {0} --memory {1}"),
        ("config set|unset|edit", "set vm --help"),
        ("config device", "attach --help"),
        ("label pod|pods * *", "set vm {0} --label {1}"),
        ("label * *", "set vm {0} --label {1}"),
        ("resize * scsi0|virtio0|sata0|disk0 *", "set vm {0} --disk {1}"),
        ("blockresize * vda|sda *G", "set vm {0} --disk {1}G"),
        ("resize disk * * *", "set disk {0} {1} --size {2}"),
        ("resize * * *", "set disk {0} {1} --size {2}"),
        ("setmem|setmaxmem", "set vm --help"),
        ("blockresize", "set disk --help"),
        ("attach-disk", "attach disk --help"),
        ("detach-disk", "detach disk --help"),
        ("attach-interface", "attach nic --help"),
        ("detach-interface", "detach nic --help"),
        ("network attach * *", "attach nic --vm {1} --network {0}"),
        ("network detach * *", "detach nic --vm {1} --network {0}"),
        ("net-create|net-define", "create network --help"),
        ("net-undefine *", "delete network {0}"),
        ("port-forward", "publish --help"),
        ("snapshot-create|snapshot-create-as", "snapshot vm"),
        ("snapshot create|add|new *", "snapshot vm {0}"),
        ("snapshot-revert", "rollback vm"),
        ("snapshot restore|revert|rollback *", "rollback vm {0}"),
        ("delsnapshot|snapshot-delete * *", "delete snapshot {0}/{1}"),
        ("snapshot delete|rm|remove * *", "delete snapshot {0}/{1}"),
        ("snapshot delete|rm|remove *", "delete snapshot {0}"),
        ("delete|rm snapshot * *", "delete snapshot {0}/{1}"),
        ("backup restore vm|vms", "restore vm"),
        ("backup restore disk", "restore disk"),
        ("backup restore", "restore vm"),
        ("cordon", "node drain"),
        ("cluster evacuate", "node drain"),
        ("undrain|uncordon", "node drain --undo"),
        ("cluster restore *", "node drain {0} --undo"),

        // These only read, but their patterns also match the rows for config above.
        ("config *", "describe vm {0}"),
        ("config", "cluster status"),
    ];

    /// <summary>The words with which the patterns begin.</summary>
    public static IEnumerable<string> FirstWords => Rows.SelectMany(row => row.Pattern.Split(' ')[0].Split('|'));

    /// <summary>Returns the counterparts of a command line, the most probable one first.</summary>
    public static IEnumerable<CorrectionStep> Translate(ImmutableArray<string> args)
    {
        int start = GlobalOptions.CountLeading(args);
        ImmutableArray<string> globals = args[..start], words = args[start..];

        // People who know kctl add the kind, before or after the verb.
        ImmutableArray<string> withoutKind = words switch
        {
            ["vm" or "vms", .. var others] => others,

            // In kctl backup vm restore, the last word is the name of a VM.
            ["backup", "vm" or "vms", ..] => words,
            [var verb, "vm" or "vms", .. var others] => [verb, .. others],
            _ => words,
        };
        foreach ((string pattern, string counterpart) in Rows)
        {
            string[] parts = pattern.Split(' ');
            ImmutableArray<string> line = parts[0] == "vm" ? words : withoutKind;
            if (ValuesIn(line, parts) is not { } values)
            {
                continue;
            }

            ImmutableArray<string> rest = line[parts.Length..];
            string[] template = counterpart.Split(' ');
            ImmutableArray<string> meant = [.. template.Select(word => string.Format(CultureInfo.InvariantCulture, word, values))];
            if (meant[^1] != "--help")
            {
                yield return CorrectionStep.Translation([.. globals, .. meant, .. rest]);
            }

            if (values.Length == 0)
            {
                yield return CorrectionStep.Guess(meant);
            }
        }
    }

    /// <returns>The values that the stars stand for. Null if the line does not begin with the pattern.</returns>
    private static object[]? ValuesIn(ImmutableArray<string> line, string[] pattern)
    {
        if (line.Length < pattern.Length)
        {
            return null;
        }

        List<object> values = [];
        foreach ((string part, string word) in pattern.Zip(line))
        {
            if (part.Split('*') is [var prefix, var suffix])
            {
                bool fits = word.StartsWith(prefix, StringComparison.Ordinal) && word.EndsWith(suffix, StringComparison.Ordinal);
                if (!fits || word.Length <= prefix.Length + suffix.Length || UnknownWords.IsOption(word))
                {
                    return null;
                }

                values.Add(word[prefix.Length..^suffix.Length]);
            }
            else if (!part.Split('|').Contains(word, StringComparer.OrdinalIgnoreCase))
            {
                return null;
            }
        }

        return [.. values];
    }
}
