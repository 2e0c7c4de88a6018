using System.Collections.Immutable;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Ctl.Commands.Arguments;

namespace Kcore.Ctl.Containers;

/// <summary>Attaches and detaches the NICs of containers, for the plugins of all container runtimes.</summary>
internal sealed class ContainerNics(KcoreClient client)
{
    /// <summary>Time after the end of a container until another one can get its address.</summary>
    private const string DefaultReuse = "1m";

    private const int NameMax = 63;
    private const int IdDigits = 12;

    /// <summary>The largest length of all aliases together that kcored accepts, with a space between them.</summary>
    private const int AliasesMax = 255;

    /// <summary>How long the end of a container waits for an answer of kcored. A detachment takes up to 4 s if the cluster has no quorum.</summary>
    public static readonly TimeSpan EndTimeout = TimeSpan.FromSeconds(6);

    /// <summary>Parses the setting <c>reuseAfter</c> of a network.</summary>
    /// <exception cref="ProblemException">The text is not a duration.</exception>
    public static int ReuseAfterSeconds(string? text) => (int)Durations.Parse(text ?? DefaultReuse).TotalSeconds;

    /// <summary>
    /// Attaches a container under its own name. If another guest has this name, adds a part of the container's id. After an error, nothing remains of the
    /// container, because the runtime does not start it.
    /// </summary>
    /// <param name="nic">Its name can have any characters. Its owner identifies this attachment.</param>
    /// <param name="id">The id that the runtime gave to the container.</param>
    /// <param name="aliases">Other names of the container. Those that cannot be names in the DNS are ignored, and those that are too many.</param>
    public NicInfo Attach(AttachNicRequest nic, string id, IEnumerable<string>? aliases = null)
    {
        string name = NameOf(nic.Name, NameMax), part = NameOf(id, IdDigits);
        AttachNicRequest named = nic with { Name = name, Aliases = AliasesOf(aliases ?? [], name, part) };
        try
        {
            try
            {
                return Post(named);
            }
            catch (ProblemException failure) when (failure.Problem.Code == ErrorCode.AlreadyExists)
            {
                return Post(named with { Name = $"{NameOf(name, NameMax - IdDigits - 1)}-{part}" });
            }
        }
        catch (ProblemException) when (nic.Device is null)
        {
            Detach(nic.Owner ?? "");
            throw;
        }
    }

    /// <summary>Returns the NICs with this owner.</summary>
    public ImmutableArray<NicInfo> Of(string owner) => [.. StartingWith(owner).Where(n => n.Owner == owner)];

    /// <param name="owner">The beginning of the owner.</param>
    public ImmutableArray<NicInfo> StartingWith(string owner) =>
        client.ListNics(owner: owner).Value;

    /// <summary>
    /// Detaches the NICs with this owner. Succeeds if kcored does not run or hangs, because it detaches a NIC by itself when the namespace of the container is
    /// gone.
    /// </summary>
    public void Detach(string owner)
    {
        var hasty = new ContainerNics(client.Within(EndTimeout));
        try
        {
            foreach (NicInfo nic in hasty.Of(owner))
            {
                hasty.Detach(nic);
            }
        }
        catch (ProblemException failure) when (failure.ExitCode is ExitCode.NotReachable or ExitCode.Unavailable)
        {
            // Do not keep the container because of this.
        }
    }

    public void Detach(NicInfo nic)
    {
        try
        {
            client.DetachNic(nic.Network, nic.Name);
        }
        catch (ProblemException failure) when (failure.Problem.Code == ErrorCode.NotFound)
        {
            // Another call has detached it.
        }
    }

    private NicInfo Post(AttachNicRequest nic) =>
        client.AttachNic(nic).Value;

    /// <summary>Replaces the characters that a NIC name cannot have.</summary>
    private static string NameOf(string text, int length)
    {
        string name = string.Concat(text.Select(c => IsAllowed(c) ? c : '-')).TrimStart('-');
        return name.Length == 0 ? "container" : name[..Math.Min(name.Length, length)];
    }

    /// <summary>Runtimes add a part of the id and the name itself to the aliases. Nobody looks for these.</summary>
    private static ImmutableArray<string>? AliasesOf(IEnumerable<string> aliases, string name, string id)
    {
        int length = -1;
        ImmutableArray<string> wanted =
        [
            .. aliases
                .Where(a => a.Length is > 0 and <= NameMax && a[0] != '-' && a.All(IsAllowed))
                .Where(a => a != id && !a.Equals(name, StringComparison.OrdinalIgnoreCase))
                .Distinct(StringComparer.OrdinalIgnoreCase)
                .TakeWhile(a => (length += a.Length + 1) <= AliasesMax),
        ];
        return wanted.IsEmpty ? null : wanted;
    }

    private static bool IsAllowed(char c) => char.IsAsciiLetterOrDigit(c) || c is '-' or '_';
}
