using System.Collections.Immutable;
using System.Text;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Operations.Alerts;

namespace Kcore.Daemon.Tests.Operations.Alerts;

/// <summary>Alerts as users type them, as the catalog stores them, and as mail.</summary>
public sealed class AlertTextTests
{
    private static readonly Incident Open = new(AlertStore.NewId(), AlertStore.NewId(), new FindingInfo("vms", "failure", "x"), DateTimeOffset.UnixEpoch);

    [Theory]
    [InlineData(" HTTPS://me:secret@Example.org:8443/secret?secret\r\n", "https://example.org:8443")]
    [InlineData("a@example.org; b@example.org", "mailto:a@example.org,b@example.org")]
    [InlineData("MailTo:root", "mailto:root")]
    public void A_receiver_is_shown_without_secrets(string typed, string shown) =>
        Assert.Equal(shown, ShownUrl.OfReceiver(AlertRequest.Check(new CreateAlertRequest("ops", typed)).To));

    [Theory]
    [InlineData("example.org/secret")]
    [InlineData("/secret")]
    [InlineData("mailto:")]
    [InlineData("mailto:|secret")]
    [InlineData("mailto:a@example.org\nBcc: secret@example.org")]
    public void Other_receivers_are_refused(string typed) => Assert.DoesNotContain(
        "secret", Assert.Throws<RefusedException>(() => AlertRequest.Check(new CreateAlertRequest("ops", typed))).Message, StringComparison.Ordinal);

    [Fact]
    public void A_step_that_cannot_be_undone_follows_its_condition() => Assert.Contains(
        "\nIf the node should forget its cluster and its networks (cannot be undone): ssh root@10.0.0.2 'kctl node reset'\n",
        AlertMessage.Of(Open with { Finding = Open.Finding with { Next = "ssh root@10.0.0.2 'kctl node reset'" } }, "ops", "n1").Text,
        StringComparison.Ordinal);

    [Theory]
    [InlineData("größer 😀\r\nBcc: b@example.org\n.\n")]
    [InlineData("=?utf-8?B?eA==?=")]
    public void A_text_stays_text_in_a_mail(string text)
    {
        var message = AlertMessage.Of(Open with { Finding = Open.Finding with { Text = text } }, "ops", "n1");
        string[] parts = message.ToMail("root").Split("\n\n"), headers = parts[0].Replace("\n ", " ", StringComparison.Ordinal).Split('\n');
        Assert.Equal(7, headers.Length);
        Assert.Equal(message.Title, string.Concat(headers[1].Split(' ').Skip(1).Select(word => Decoded(word.Split('?')[3]))));
        Assert.StartsWith($"{message.Title}\r\nNext: kctl status\r\n", Decoded(parts[1]), StringComparison.Ordinal);

        static string Decoded(string base64) => Encoding.UTF8.GetString(Convert.FromBase64String(base64));
    }

    [Theory]
    [InlineData("😀")]
    [InlineData("\u0001\"\\\n")]
    public void The_largest_incident_fits_into_a_setting(string piece)
    {
        string text = string.Concat(Enumerable.Repeat(piece, 5000));
        FindingInfo finding = AlertSettings.Limited(new FindingInfo("vms", "failure", text, text[..60]) { Node = new string('n', 63) });
        SettingFact fact = FactOf(Open with { Finding = finding, Details = text, Ended = DateTimeOffset.MaxValue }, 1);
        Assert.InRange(Encoding.UTF8.GetByteCount(fact.Value), 1, SettingFact.ValueBytesMax);
        Assert.Equal(finding, Assert.Single(Read(fact).Incidents[Open.Alert]).Finding);
    }

    [Theory]
    [InlineData("{}")]
    [InlineData("[")]
    [InlineData("""{"id":"1","spec":null,"home":"n1"}""")]
    public void An_unreadable_alert_is_ignored(string value) => Assert.Empty(Read(new SettingFact(AlertSettings.NameOf("ops"), value, default)).Alerts);

    [Fact]
    public void An_incident_is_withdrawn_only_if_no_older_state_can_return()
    {
        var ops = new Alert(Open.Alert, new CreateAlertRequest("ops", "mailto:root"), "n1");
        SettingFact open = FactOf(Open, 1), ended = FactOf(Open with { Ended = Open.Began, Delivered = Delivered.End }, 2);
        AlertSettings settings = Read(new SettingFact(AlertSettings.NameOf("ops"), AlertSettings.ValueOf(ops), default), ended);
        DateTimeOffset later = Open.Began + AlertRules.Retention;

        Assert.Empty(settings.Obsolete([ended], [], Open.Began));
        Assert.Empty(settings.Obsolete([ended], [open], later));
        Assert.Single(settings.Obsolete([open], [ended], Open.Began));
        Assert.Single(settings.Obsolete([ended], [], later));
        Assert.Single(Read(open).Obsolete([open], [], Open.Began));
    }

    private static SettingFact FactOf(Incident incident, ulong counter) =>
        new(AlertSettings.NameOf(incident), AlertSettings.ValueOf(incident), new ClaimStamp(counter, default, 0));

    private static AlertSettings Read(params SettingFact[] facts) => new(facts.ToImmutableSortedDictionary(f => f.Name, f => f, StringComparer.Ordinal));
}
