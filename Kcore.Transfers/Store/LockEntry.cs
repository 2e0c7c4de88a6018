using System.Globalization;

namespace Kcore.Transfers.Store;

internal enum LockKind
{
    /// <summary>Admits one command that changes the folder of a VM.</summary>
    Write,

    /// <summary>Shared by restores and offsite copies. It keeps merges away, and lets new backups pass.</summary>
    Read,

    /// <summary>Held by the writer while it changes or deletes files that a reader may need.</summary>
    Merge,
}

/// <summary>
/// The name of an empty file by which a process holds a <see cref="BackupLock"/>. The name has all the data, so a lock needs no free
/// block, and no client caches its content. Pure.
/// </summary>
/// <param name="Host">The name of the host, for messages.</param>
/// <param name="Kernel">Equal for processes that see the same process ids: those of one boot and one PID namespace.</param>
/// <param name="Token">Distinguishes the locks of one process.</param>
/// <param name="Beat">Counts the renewals. Zero in the <see cref="Anchor"/>.</param>
internal sealed record LockEntry(LockKind Kind, string Host, int Process, string Kernel, string Token, int Beat)
{
    public const string Ending = ".kcore-lock";

    public string Name => string.Create(CultureInfo.InvariantCulture, $"{Kind}.{Host}.{Process}.{Kernel}.{Token}.{Beat}{Ending}");

    /// <summary>The second file of a lock, which keeps its name. A listing can miss a file that is being renamed.</summary>
    public LockEntry Anchor => this with { Beat = 0 };

    public string Holder => string.Create(CultureInfo.InvariantCulture, $"process {Process} on {Host}");

    /// <returns>Null if the file is no entry.</returns>
    public static LockEntry? Parse(string name)
    {
        string[] parts = name.Split('.');
        if (parts.Length != 7 || !parts.All(part => part.All(IsAllowed)))
        {
            return null;
        }

        // A part that cannot be parsed gets a default value, and the entry then has another name.
        LockKind kind = Array.Find(Enum.GetValues<LockKind>(), known => known.ToString() == parts[0]);
        var entry = new LockEntry(kind, parts[1], NumberOf(parts[2]), parts[3], parts[4], NumberOf(parts[5]));
        return entry.Name == name ? entry : null;
    }

    /// <summary>Returns whether a part of the name can have this character.</summary>
    public static bool IsAllowed(char character) => char.IsAsciiLetterOrDigit(character) || character == '-';

    /// <summary>Two merges exclude each other too. The next merge therefore learns of one whose host has stopped answering.</summary>
    public bool Excludes(LockKind other) => (Kind, other) switch
    {
        (LockKind.Write, _) or (_, LockKind.Write) => Kind == other,
        _ => Kind == LockKind.Merge || other == LockKind.Merge,
    };

    public bool HasHolderOf(LockEntry other) => Kernel == other.Kernel && Process == other.Process;

    private static int NumberOf(string text) =>
        int.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out int number) ? number : 0;
}
