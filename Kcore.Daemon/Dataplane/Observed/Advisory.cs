namespace Kcore.Daemon.Dataplane.Observed;

/// <summary>A condition of the host that the administrator should know about.</summary>
/// <param name="Key">The object of its finding. Stored acknowledgements hash it, so it must not change with the wording of the cause.</param>
internal sealed record Advisory(string Key, string Cause, string? Advice = null)
{
    /// <summary>The bridge of Kcore that it is about. Null for all other conditions.</summary>
    public string? Bridge { get; init; }

    public override string ToString() => Advice is null ? Cause : $"{Cause}: {Advice}";
}
