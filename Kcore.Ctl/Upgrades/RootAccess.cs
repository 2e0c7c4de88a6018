namespace Kcore.Ctl.Upgrades;

/// <summary>How a login on a host runs commands as root.</summary>
/// <remarks>This is not a record, because a record would print the password.</remarks>
internal sealed class RootAccess(bool usesSudo, string? password)
{
    /// <summary>The login is root.</summary>
    public static RootAccess Direct { get; } = new(usesSudo: false, password: null);

    public bool UsesSudo => usesSudo;

    /// <summary>Null if sudo asks for none.</summary>
    public string? Password => password;
}
