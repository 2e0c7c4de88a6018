using System.Diagnostics.CodeAnalysis;

namespace Kcore.Contracts;

/// <summary>
/// Removes credentials from URLs before they are shown. It works on text instead of <see cref="Uri"/>, because messages of the runtime
/// and of other programs quote URLs, and errors quote invalid ones. Pure.
/// </summary>
public static class ShownUrl
{
    private const string AfterScheme = "://";

    /// <summary>Returns a text whose URLs have no user info and no query. The whole query goes, because any part can be secret.</summary>
    [return: NotNullIfNotNull(nameof(text))]
    public static string? Of(string? text) => text?.Contains(AfterScheme, StringComparison.Ordinal) == true
        ? string.Join('\n', text.Split('\n').Select(line => Cut(line, "?")))
        : text;

    /// <summary>The same for the message and the details of an event.</summary>
    public static EventInfo In(EventInfo item) => item with
    {
        Message = Of(item.Message),
        Details = item.Details.SetItems(item.Details.Select(detail => KeyValuePair.Create(detail.Key, Of(detail.Value)))),
    };

    /// <summary>Also removes the path, which is the secret of most webhooks.</summary>
    public static string OfReceiver(string receiver) => Cut(receiver, "/?");

    /// <summary>Whether a request names a stored URL: as it is, or as it was shown to a user who may not see its credentials.</summary>
    public static bool Names(string? given, string? stored) => given == stored || given == Of(stored);

    /// <param name="marks">The characters with which the secret end of a URL can begin.</param>
    private static string Cut(string line, string marks)
    {
        string[] parts = line.Split(AfterScheme);
        string rest = string.Join(AfterScheme, parts.Zip(parts.Skip(1), (before, url) => url[LoginLength(before, url)..]));

        // A path can have blanks, so its query can be in any later word.
        return parts is [_] ? line : parts[0] + AfterScheme + string.Join(' ', rest.Split(' ').Select(word => CutWord(word, marks)));
    }

    /// <summary>Keeps the punctuation of the sentence around the URL.</summary>
    private static string CutWord(string word, string marks)
    {
        int start = word.AsSpan().IndexOfAny(marks), end = word.AsSpan().TrimEnd("'\"),.:;").Length;
        return start < 0 || word[start..end] == "?" ? word : word[..start] + word[end..];
    }

    /// <summary>Returns the length of the user info, with its <c>@</c>.</summary>
    /// <param name="before">Ends with the scheme.</param>
    /// <param name="url">All that follows the scheme.</param>
    private static int LoginLength(string before, string url)
    {
        // .NET quotes a proxy as 'http://login@host/', and does not escape the blanks of the login.
        string ends = url.AsSpan(url.IndexOf('/', StringComparison.Ordinal) + 1) is ['\'', ..] ? "/?" : "/? ";
        int EndOfHost(int from) => url.AsSpan(from).IndexOfAny(ends) is >= 0 and var length ? from + length : url.Length;

        // A colon without a port begins a password, which people often do not escape.
        int colon = url.IndexOf(':', 0, EndOfHost(0));
        bool hasPassword = colon >= 0 && !url[..colon].Contains('[', StringComparison.Ordinal) && !FollowsHost(url.AsSpan(colon + 1));
        int at = url.AsSpan(0, EndOfHost(hasPassword ? Math.Max(url.IndexOf('@', colon), 0) : 0)).LastIndexOf('@');

        // The user of ssh and SMB is part of the address. That of other schemes can be a token.
        bool isName = Array.Exists(["ssh", "sftp", "smb"], scheme => before.EndsWith(scheme, StringComparison.Ordinal));
        return isName && (colon < 0 || colon > at) ? 0 : at + 1;
    }

    /// <summary>Whether the text after a colon is a port, or the rest of a sentence.</summary>
    private static bool FollowsHost(ReadOnlySpan<char> text) =>
        text.IndexOfAnyExceptInRange('0', '9') is var digits && (digits < 0 || (digits == 0 ? " " : " /?'\"),.:;").Contains(text[digits]));
}
