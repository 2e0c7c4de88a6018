namespace Kcore.Contracts;

/// <summary>
/// The layout of a join token: the prefix and the invitation, and optionally the endpoints of members between two digits that base32 lacks.
/// The token stays one word for a double click.
/// </summary>
public static class JoinTokenFormat
{
    public const string Prefix = "kcore2-";

    /// <summary>Begins the tokens that a node of 0.4.0 prints. They have the cluster key instead of an invitation.</summary>
    public const string KeyPrefix = "kcore1-";

    /// <summary>The length of the first part, with the prefix.</summary>
    public const int InvitationLength = 116, KeyLength = 97;

    public const int LengthMax = 512;

    public const char EndpointsStart = '0', EndpointsEnd = '9';

    public static bool Begins(ReadOnlySpan<char> text) => text.StartsWith(Prefix, StringComparison.OrdinalIgnoreCase) || HasKey(text);

    /// <summary>Returns the length of the first part of the token that begins with this text.</summary>
    public static int FirstPartOf(ReadOnlySpan<char> text) => HasKey(text) ? KeyLength : InvitationLength;

    private static bool HasKey(ReadOnlySpan<char> text) => text.StartsWith(KeyPrefix, StringComparison.OrdinalIgnoreCase);
}
