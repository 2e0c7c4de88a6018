using System.Text.RegularExpressions;
using Kcore.Client;
using Kcore.Contracts;

namespace Kcore.Transfers.Imports;

/// <summary>The syntax of the configuration of a VM of Proxmox VE: lines of <c>key: value</c>, whose values are often lists.</summary>
internal static partial class ProxmoxText
{
    public const int KeysMax = 1000;
    private const int PartsMax = 100;

    /// <summary>Sections have snapshots and pending changes. They become settings without content, as do the notes in comments.</summary>
    /// <exception cref="ProblemException">A line is no setting, or there are too many.</exception>
    public static Setting Read(string text)
    {
        OrderedDictionary<string, string> values = new(StringComparer.Ordinal);
        using var lines = new StringReader(text);
        bool isInSection = false;
        for (int number = 1; lines.ReadLine()?.Trim() is { } line; number++)
        {
            if (line.StartsWith('['))
            {
                (isInSection, values[$"section {line}"]) = (true, "");
            }
            else if (isInSection || line.Length == 0 || line.StartsWith("#qmdump#", StringComparison.Ordinal))
            {
                continue;
            }
            else if (line.StartsWith('#'))
            {
                values["notes"] = "";
            }
            else
            {
                Match match = Line().Match(line);
                values[match.Groups["key"].Value.ToLowerInvariant()] = match.Success ? match.Groups["value"].Value : throw ProblemException.Invalid(
                    $"line {number} is not 'key: value', so the text is no configuration of Proxmox", Remedy.Run("kctl help import vm"));
            }

            if (values.Count > KeysMax)
            {
                throw ProblemException.Invalid($"the configuration has more than {KeysMax} settings");
            }
        }

        var root = new Setting("");
        foreach ((string key, string value) in values)
        {
            root.Add(key, value);
        }

        return root;
    }

    /// <summary>Reads a value such as <c>local:disk,size=4G</c>, and makes its parts the children of the setting. A missing key has no parts.</summary>
    /// <param name="unnamed">The name of the part that may be written without it.</param>
    public static Setting List(this Setting root, string key, string unnamed)
    {
        Setting list = root.Find(key) ?? new Setting(key);
        foreach (string part in list.Value.Split(',', PartsMax, StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries))
        {
            string[] pair = part.Split('=', 2, StringSplitOptions.TrimEntries);
            list.Add(pair.Length == 2 ? pair[0].ToLowerInvariant() : unnamed, pair[^1]);
        }

        return list;
    }

    [GeneratedRegex(@"^(?<key>[A-Za-z][A-Za-z0-9_.-]*)\s*:(?<value>.*)$", RegexOptions.ExplicitCapture, matchTimeoutMilliseconds: 10_000)]
    private static partial Regex Line();
}
