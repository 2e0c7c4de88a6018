using System.Net.Mail;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Validation;

namespace Kcore.Daemon.Operations.Alerts;

/// <summary>Checks the receivers that users name. Errors never repeat a URL, because it may contain a secret.</summary>
internal static class AlertRequest
{
    private const string Mailto = "mailto:";
    private const int LengthMax = 900;

    /// <summary>Returns the request in the form in which it is stored.</summary>
    /// <exception cref="RefusedException">InvalidArgument.</exception>
    public static CreateAlertRequest Check(CreateAlertRequest request)
    {
        string name = ObjectName.CheckNew(request.Name, "alert"), to = (request.To ?? "").Trim();
        string? mail = RecipientsOf(to) ?? (to.Contains('@', StringComparison.Ordinal) && !to.Contains(':', StringComparison.Ordinal) ? to : null);
        to = mail is null ? Url(to, "the receiver is neither a mail address nor a URL that begins with https:// or http://") : Mailto + Addresses(mail);
        string? heartbeat = string.IsNullOrWhiteSpace(request.Heartbeat)
            ? null
            : Url(request.Heartbeat.Trim(), "the heartbeat is not a URL that begins with https:// or http://");
        string? format = FormatOf(request, mail is null ? new Uri(to) : null);
        return name.Length > AlertSettings.NameMax ? throw Invalid($"the name is longer than {AlertSettings.NameMax} characters")
            : to.Length > LengthMax || heartbeat?.Length > LengthMax
                ? throw Invalid($"the receiver and the heartbeat may each have at most {LengthMax} characters")
            : new CreateAlertRequest(name, to)
            {
                Heartbeat = heartbeat,

                // Stored alerts have these two formats in this way.
                Plain = format == AlertFormat.Text ? true : null,
                Format = format is AlertFormat.Text or AlertFormat.Json ? null : format,
            };
    }

    /// <summary>Returns the addresses of a receiver of mail, or null for a webhook.</summary>
    public static string? RecipientsOf(string to) => to.StartsWith(Mailto, StringComparison.OrdinalIgnoreCase) ? to[Mailto.Length..] : null;

    /// <param name="url">Null for mail, which has no format.</param>
    private static string? FormatOf(CreateAlertRequest request, Uri? url)
    {
        string? named = string.IsNullOrWhiteSpace(request.Format) ? null : request.Format.Trim().ToLowerInvariant().Replace(' ', '-').Replace('_', '-');
        return (named, url) switch
        {
            (null, null) => null,
            (_, null) => throw Invalid("a format is for webhooks, not for mail"),
            (null, _) => request.Plain == true ? AlertFormat.Text : AlertFormat.All.First(f => f.Recognises(url)).Name,
            (not AlertFormat.Text, _) when request.Plain == true => throw Invalid("plain is the format text, so it excludes another format"),
            _ => AlertFormat.Find(named)?.Name ?? throw Invalid($"the formats are {string.Join(", ", AlertFormat.All.Select(f => f.Name))}, not '{named}'"),
        };
    }

    private static string Url(string text, string error) =>
        !text.Any(char.IsControl) && Uri.TryCreate(text, UriKind.Absolute, out Uri? url) && url.Scheme is "http" or "https"
            ? url.AbsoluteUri
            : throw Invalid(error);

    private static string Addresses(string text)
    {
        string[] addresses = text.Split([',', ';'], StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries);
        return addresses.Length > 0 && addresses.All(IsAddress)
            ? string.Join(',', addresses)
            : throw Invalid("mail addresses must look like ops@example.org or mailto:root, in ASCII, with commas between them");
    }

    /// <summary>Stricter than RFC 5322, because mail servers can take an address with '|' or '/' for a program or a file.</summary>
    private static bool IsAddress(string text) => text[0] != '-'
        && text.All(c => char.IsAsciiLetterOrDigit(c) || c is '@' or '.' or '_' or '-' or '+' or '=' or '\'')
        && (!text.Contains('@', StringComparison.Ordinal) || MailAddress.TryCreate(text, out _));

    private static RefusedException Invalid(string message) =>
        Errors.Invalid(message, Remedy.Run("kctl help create alert"));
}
