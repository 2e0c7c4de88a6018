using System.Globalization;
using System.Text;
using Kcore.Contracts;
using Kcore.Daemon.Events;
using Kcore.Daemon.Vms.Records;

namespace Kcore.Daemon.Operations.Alerts;

/// <summary>What a receiver gets. A webhook gets these members as JSON, so their names must not change.</summary>
/// <param name="Id">The same for a problem and its end, and for a repeated delivery.</param>
/// <param name="Title">One short line.</param>
/// <param name="Text">The complete message for people.</param>
internal sealed record AlertMessage(string Id, string Type, string Alert, string Sender, DateTimeOffset Time, string Title, string Text, FindingInfo? Finding)
{
    private const int TitleBytes = 160;

    /// <summary>Ten characters have at most 40 bytes, so an encoded word stays below the 75 characters of RFC 2047.</summary>
    private const int EncodedWordRunes = 10;

    /// <summary>One message can be about several nodes, and <see cref="Finding"/> has only one of them.</summary>
    public IReadOnlyList<string>? Objects { get; init; }

    public static AlertMessage Test(string id, string alert, string sender, DateTimeOffset now) =>
        new(id, "Test", alert, sender, now, "Kcore: test message", $"Kcore sends the problems of its cluster here.\n{Footer(alert, sender, now)}", null);

    /// <summary>Returns the first message of an incident that is not delivered yet.</summary>
    public static AlertMessage Of(Incident incident, string alert, string sender)
    {
        FindingInfo finding = incident.Finding;
        bool isEnd = incident is { Delivered: not Delivered.Nothing, HasUpdate: false };
        DateTimeOffset time = AlertRules.WaitingSince(incident);
        string news = isEnd ? "solved" : incident.HasUpdate ? "update" : finding.Severity;
        string headline = OneLine($"Kcore {news}: {incident.Title ?? finding.Text}");
        string?[] lines = isEnd ? [incident.IsRemoved == true ? "The node was removed from the cluster, with the VMs that were not restored." : null] :
        [
            incident.Details,
            incident.IsRecurring ? $"This problem has returned. Its end is reported when it has been gone for {AlertRules.Calm.TotalMinutes:0} min." : null,
            OneLine((finding.Next is null ? Remedy.ShowStatus : Remedy.Run(finding.Next)).Line()),
        ];
        string text = string.Join('\n', lines.OfType<string>().Prepend(headline).Append(Footer(alert, sender, time)));
        string type = isEnd ? nameof(EventTypes.ProblemSolved) : incident.HasUpdate ? "ProblemChanged" : nameof(EventTypes.ProblemFound);
        return new AlertMessage(incident.Id, type, alert, sender, time, FactText.Shortened(headline, TitleBytes)!, text, finding)
        {
            Objects = incident.Objects,
        };
    }

    /// <summary>Returns a message that no receiver should refuse for its content.</summary>
    public AlertMessage Substitute()
    {
        const string Headline = "Kcore: the receiver has refused a message";
        string text = $"{Headline}\n{Remedy.ShowStatus.Line()}\n{Footer(Alert, Sender, Time)}";
        return this with { Title = Headline, Text = text, Finding = null, Objects = null };
    }

    /// <summary>Keeps a text from adding lines of its own, such as a header or another command.</summary>
    public static string OneLine(string text) => string.Concat(text.Select(c => char.IsControl(c) || c is '\u2028' or '\u2029' ? ' ' : c));

    /// <summary>Returns the input of <c>sendmail -t</c>, which adds the sender's address.</summary>
    public string ToMail(string recipients)
    {
        string subject = Ascii.IsValid(Title) && !Title.Contains("=?", StringComparison.Ordinal)
            ? Title
            : string.Join("\n ", Title.EnumerateRunes().Chunk(EncodedWordRunes).Select(word => $"=?utf-8?B?{Base64(string.Concat(word))}?="));
        return string.Create(CultureInfo.InvariantCulture, $"""
            To: {recipients}
            Subject: {subject}
            Date: {Time.UtcDateTime:ddd, dd MMM yyyy HH:mm:ss} +0000
            Auto-Submitted: auto-generated
            MIME-Version: 1.0
            Content-Type: text/plain; charset=utf-8
            Content-Transfer-Encoding: base64

            {Base64((Text + "\n").ReplaceLineEndings("\r\n"))}

            """);
    }

    private static string Base64(string text) =>
        Convert.ToBase64String(Encoding.UTF8.GetBytes(text), Base64FormattingOptions.InsertLineBreaks).ReplaceLineEndings("\n");

    private static string Footer(string alert, string sender, DateTimeOffset time) =>
        OneLine(string.Create(CultureInfo.InvariantCulture, $"{time.UtcDateTime:yyyy-MM-dd HH:mm:ss} UTC, alert {alert}, sent by node {sender}"));
}
