namespace Kcore.Daemon.Catalog.Validation;

/// <summary>Rules for the names that users give to networks, NICs and VMs.</summary>
internal static class ObjectName
{
    public const int MaxLength = 63;

    /// <summary>
    /// Validates a name that came from another node, by the same rules as <see cref="Check"/>. The name is used as a file name and in configuration files.
    /// </summary>
    public static bool IsValid(string name) => name.Length is >= 1 and <= MaxLength && name.All(IsAllowed);

    /// <summary>Trims and checks a name; <paramref name="what"/> is "network" or "NIC".</summary>
    /// <exception cref="RefusedException">InvalidArgument.</exception>
    public static string Check(string? text, string what)
    {
        string name = (text ?? "").Trim();
        if (name.Length == 0)
        {
            throw Errors.Invalid($"{what} name is required");
        }

        if (name.Length > MaxLength)
        {
            throw Errors.Invalid($"{what} name is longer than {MaxLength} characters", $"length: {name.Length}");
        }

        foreach (char c in name)
        {
            if (!IsAllowed(c))
            {
                throw Errors.Invalid(
                    $"{what} name may hold only letters, digits, '_' and '-'",
                    c switch { ' ' => "found: a space", > ' ' and <= '~' => $"found: '{c}'", _ => $"found: U+{(int)c:X4}" });
            }
        }

        return name;
    }

    /// <summary>As <see cref="Check"/>, for an object that does not exist yet. Older versions accepted names that look like flags of kctl.</summary>
    /// <exception cref="RefusedException">InvalidArgument.</exception>
    public static string CheckNew(string? text, string what) => Check(text, what) is var name && name[0] != '-'
        ? name
        : throw Errors.Invalid($"{what} name '{name}' begins with '-', so commands would take it for a flag");

    private static bool IsAllowed(char c) => char.IsAsciiLetterOrDigit(c) || c is '_' or '-';
}
