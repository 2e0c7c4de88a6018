using Kcore.Contracts;

namespace Kcore.Daemon.Findings;

/// <summary>All that findings of one kind have in common. <see cref="FindingKinds"/> has the values.</summary>
/// <param name="check">The check of <c>kctl doctor</c> that reports these findings.</param>
/// <param name="name">What is wrong, in lower case with hyphens. Clients rely on it and on the check, so neither may change.</param>
internal sealed class FindingKind(string check, string name, Severity severity)
{
    public string Check => check;

    public string Name => name;

    /// <summary>A source may give a finding another severity if <see cref="VaryingSeverity"/> describes that.</summary>
    public Severity Severity => severity;

    /// <summary>
    /// <c>{nodes}</c> are the nodes that have the finding, and <c>{peers}</c> those that it is about, with their verb <c>{is}</c>. A title
    /// without <c>{nodes}</c> gets them at its end. <c>{name}</c> is the object. Findings are shown as one unless this name differs.
    /// <c>{ends}</c> are nodes and peers together.
    /// </summary>
    public required string Title { get; init; }

    /// <summary>Of findings with the same severity, the lowest rank is shown first. Ranks are not stored, so they may change.</summary>
    public required int Rank { get; init; }

    /// <summary>Precedes the name in the object of the key, as in <c>vm/db-01</c>. If null, the name is the object.</summary>
    public string? ObjectType { get; init; }

    public FindingNature Nature { get; init; }

    public Causes Follows { get; init; }

    /// <summary>Kcore has dealt with it, and people only need to know.</summary>
    public bool IsOver { get; init; }

    /// <summary>The text of such a finding begins with its node.</summary>
    public bool NamesItsNode { get; init; }

    /// <summary>
    /// <see cref="Finding.Involves"/> has each guest that such a finding names. Leave it false if the text quotes an error or a reason of
    /// another component, which may name any guest.
    /// </summary>
    public bool ListsAllGuests { get; init; }

    /// <summary>The cause may begin with the name of a device or a file, whose case must stay.</summary>
    public bool MayBeginWithName { get; init; }

    /// <summary>The text quotes a cause that may end with a command. A full stop would be copied with it.</summary>
    public bool MayEndWithCommand { get; init; }

    /// <summary>A released word that precedes the cause in <see cref="Finding.Text"/>. Scripts search for it.</summary>
    public string? Code { get; init; }

    /// <summary>The part of <see cref="Finding.Text"/> before the cause.</summary>
    public string Prefix => Code is null ? "" : $"{Code}: ";

    public required FindingTopic Topic { get; init; }

    /// <summary>For the manual: when a finding has which severity. Null if all have the same.</summary>
    public string? VaryingSeverity { get; init; }

    /// <summary>For the manual, in Markdown: what has happened.</summary>
    public required string Meaning { get; init; }

    /// <summary>For the manual, in Markdown: the remedy.</summary>
    public required string Advice { get; init; }

    /// <param name="objectName">Null for the node or the cluster.</param>
    public FindingKey KeyOf(string? objectName) => objectName is null || ObjectType is null
        ? new FindingKey(Check, Name, objectName ?? "")
        : new FindingKey(Check, Name, $"{ObjectType}/{objectName}");

    /// <summary>Creates a finding about the node or the cluster.</summary>
    public Finding For(string cause, Remedy? next = null) => For(objectName: null, cause, next);

    /// <summary>Creates a finding about one object. Its name must not change while the cause lasts.</summary>
    public Finding For(string? objectName, string cause, Remedy? next = null)
    {
        FindingKey key = KeyOf(objectName);
        string[] own = objectName is null || ObjectType is null ? [] : [key.Object];
        return new Finding(key, Severity, cause, next) { Nature = Nature, Involves = ListsAllGuests ? own : null };
    }

    public string WithoutCode(string text) => text.StartsWith(Prefix, StringComparison.Ordinal) ? text[Prefix.Length..] : text;

    public override string ToString() => $"{Check}/{Name}";
}

/// <summary>The sections of the manual's page about findings, in their order.</summary>
internal enum FindingTopic
{
    Vms,
    HighAvailability,
    Backups,
    Nodes,
    Cluster,
    Networks,
    Firewall,
    Monitoring,
}
