using System.Globalization;
using Kcore.Client;

namespace Kcore.Transfers.Imports;

/// <summary>A node in the description of a foreign VM. It remembers whether it was read, so that no setting is dropped silently.</summary>
/// <param name="name">The name of an attribute of XML begins with <c>@</c>.</param>
internal sealed class Setting(string name, Setting? parent = null)
{
    private const int ShownMax = 80;

    private readonly List<Setting> _children = [];
    private bool _isRead;

    public string Name => name;

    public string Value { get; set; } = "";

    /// <summary>Replaces the path in texts, for one of several settings with the same name.</summary>
    public string? Label { get; set; }

    public string Title => Label ?? (parent?.Title is { Length: > 0 } above ? $"{above}/{Cut(name)}" : Cut(name));

    /// <summary>Listing them does not count as reading.</summary>
    public IReadOnlyList<Setting> Children => _children;

    /// <summary>Reads the value at a path such as <c>os/type/@arch</c>. Null if it is missing or empty.</summary>
    public string? this[string path] => Find(path)?.Value is { Length: > 0 } value ? value : null;

    public Setting Add(string child, string value = "")
    {
        _children.Add(new Setting(child, this) { Value = value.Trim() });
        return _children[^1];
    }

    public Setting? Find(string path) => All(path).FirstOrDefault();

    /// <summary>Reads the settings at a path. Their children stay unread.</summary>
    public IEnumerable<Setting> All(string path)
    {
        string[] steps = path.Split('/', 2);
        foreach (Setting child in _children.Where(c => c.Name == steps[0]))
        {
            child._isRead = true;
            foreach (Setting found in steps is [_, var rest] ? child.All(rest) : [child])
            {
                yield return found;
            }
        }
    }

    /// <summary>Reads a decimal number, or a hexadecimal one after <c>0x</c>.</summary>
    /// <exception cref="ProblemException">The value is no number from 0 to <paramref name="max"/>.</exception>
    public long? Number(string path, long max)
    {
        if (Find(path) is not { Value: { Length: > 0 } text } found)
        {
            return null;
        }

        bool isHex = text.StartsWith("0x", StringComparison.OrdinalIgnoreCase);
        return ulong.TryParse(isHex ? text[2..] : text, isHex ? NumberStyles.HexNumber : NumberStyles.None, CultureInfo.InvariantCulture, out ulong number)
            && number <= (ulong)max
                ? (long)number
                : throw ProblemException.Invalid($"{found.Title} must be a number from 0 to {max}, not '{Cut(text)}'");
    }

    /// <summary>Reads a count or an index.</summary>
    /// <inheritdoc cref="Number" path="/exception"/>
    public int? Count(string path) => (int?)Number(path, short.MaxValue);

    /// <summary>Counts the settings at these paths as read, with their children. For settings that have no meaning on another host.</summary>
    public void Skip(params string[] paths)
    {
        foreach (Setting setting in paths.SelectMany(All))
        {
            setting.SkipAll();
        }
    }

    public void SkipAll()
    {
        _isRead = true;
        _children.ForEach(child => child.SkipAll());
    }

    /// <summary>Returns the topmost settings below this one that nobody has read.</summary>
    public IEnumerable<Setting> Unread() => _children.SelectMany(child => child._isRead ? child.Unread() : [child]);

    /// <summary>Returns the title with the value or the attributes. Passwords are left out.</summary>
    public override string ToString()
    {
        IEnumerable<string> parts = _children.Where(c => c.Name.StartsWith('@') && !IsSecret(c)).Select(c => $"{c.Name[1..]}={c.Value}");
        string text = IsSecret(this) ? "" : string.Join(' ', parts.Prepend(Value)).Trim();
        return text.Length == 0 ? Title : $"{Title} ({Cut(text)})";
    }

    private static bool IsSecret(Setting setting) => setting.Name.Contains("passw", StringComparison.OrdinalIgnoreCase);

    private static string Cut(string text) => text.Length <= ShownMax ? text : string.Concat(text.EnumerateRunes().Take(ShownMax)) + "…";
}
