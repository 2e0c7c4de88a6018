using System.Buffers.Binary;
using System.Collections.Immutable;
using System.Security.Cryptography;
using System.Text.Json;
using System.Text.Json.Serialization;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Cluster.Trust;

namespace Kcore.Daemon.Operations.Keys;

/// <summary>
/// A token as the catalog has it. Its revocation and each of its uses are settings of their own, so that no write replaces another. Pure.
/// </summary>
/// <param name="Hash">The SHA-256 of its secret.</param>
/// <param name="Issuer">The id of the node that has printed it, and that alone answers for it.</param>
/// <param name="UsesMax">Null if any number of hosts may use it.</param>
/// <param name="Key">The id of the newest cluster key at its creation.</param>
/// <param name="Removals">The number of removed nodes at its creation.</param>
internal sealed record Invitation(
    string Hash, string Issuer, DateTimeOffset CreatedAt, DateTimeOffset ExpiresAt, int? UsesMax, uint Key, int Removals)
{
    private const int IdLength = 8;
    private const string Revoked = "revoked";

    [JsonIgnore]
    public string Id => Hash[..IdLength];

    [JsonIgnore]
    public bool IsRevoked { get; init; }

    /// <summary>The names of the hosts that have used it, by the name of the setting.</summary>
    [JsonIgnore]
    public ImmutableSortedDictionary<string, string> Uses { get; init; } = ImmutableSortedDictionary<string, string>.Empty;

    [JsonIgnore]
    public string Setting => SettingFact.Invitation + Id;

    [JsonIgnore]
    public string RevocationSetting => $"{Setting}/{Revoked}";

    public static string HashOf(UInt128 secret)
    {
        Span<byte> bytes = stackalloc byte[16];
        BinaryPrimitives.WriteUInt128BigEndian(bytes, secret);
        return Convert.ToHexStringLower(SHA256.HashData(bytes));
    }

    /// <summary>Returns the invitations of a cluster, oldest first.</summary>
    public static ImmutableArray<Invitation> All(CatalogView view)
    {
        ILookup<string, SettingFact> parts = view.Settings.Values.Where(s => s is { IsInvitation: true, Value: not "" })
            .ToLookup(s => s.Name.Split('/')[1], StringComparer.Ordinal);
        return [.. parts.Select(Read).OfType<Invitation>().OrderBy(invitation => invitation.CreatedAt)];
    }

    /// <summary>A use belongs to a key pair, so a host whose answer was lost needs no second one.</summary>
    public string SettingOfUse(PublicNodeKey key) => $"{Setting}/{key.First:x32}";

    public string Text() => JsonSerializer.Serialize(this, InvitationJson.Default.Invitation);

    /// <summary>Returns whether a host may use the invitation now, or why not.</summary>
    /// <param name="host">Null for a host that has not used it.</param>
    public KeyVerdict Judge(PublicNodeKey? host, RingContent keys, int removals, DateTimeOffset now)
    {
        bool isKnown = host is not null && Uses.ContainsKey(SettingOfUse(host));
        return this switch
        {
            { IsRevoked: true } => KeyVerdict.TokenRevoked,
            _ when Uses.Count >= UsesMax && !isKnown => KeyVerdict.TokenUsedUp,
            _ when now >= ExpiresAt => KeyVerdict.TokenExpired,
            _ when Removals != removals || Key != keys.NewestKey.Name.Id => KeyVerdict.TokenOutdated,
            _ => KeyVerdict.Granted,
        };
    }

    private static Invitation? Read(IGrouping<string, SettingFact> parts)
    {
        string own = SettingFact.Invitation + parts.Key;
        Invitation? invitation;
        try
        {
            string? text = parts.FirstOrDefault(part => part.Name == own)?.Value;
            invitation = text is null ? null : JsonSerializer.Deserialize(text, InvitationJson.Default.Invitation);
        }
        catch (JsonException)
        {
            return null;
        }

        return invitation is not { Hash.Length: > IdLength } ? null : invitation with
        {
            IsRevoked = parts.Any(part => part.Name == invitation.RevocationSetting),
            Uses = parts.Where(part => part.Name != own && part.Name != invitation.RevocationSetting)
                .ToImmutableSortedDictionary(part => part.Name, part => part.Value, StringComparer.Ordinal),
        };
    }
}

[JsonSerializable(typeof(Invitation))]
internal sealed partial class InvitationJson : JsonSerializerContext;
