namespace Kcore.Contracts;

/// <summary>
/// The layout of a join token: the prefix and the key, and optionally the endpoints of members between two digits that base32 lacks.
/// The token stays one word for a double click.
/// </summary>
public static class JoinTokenFormat
{
    public const string Prefix = "kcore1-";

    /// <summary>The length of the first part, with the prefix.</summary>
    public const int KeyLength = 97;

    public const int LengthMax = 512;

    public const char EndpointsStart = '0', EndpointsEnd = '9';
}
