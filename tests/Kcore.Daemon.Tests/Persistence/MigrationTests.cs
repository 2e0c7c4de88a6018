using System.Collections.Immutable;
using System.Text;
using System.Text.Json;
using Kcore.Contracts;
using Kcore.Daemon.Persistence;

namespace Kcore.Daemon.Tests.Persistence;

public sealed class MigrationTests : IDisposable
{
    private readonly TestDatabase _test = new();

    [Fact]
    public void A_converted_database_is_opened_without_a_write() => Assert.Equal(0, _test.Reopen().Commits);

    [Fact]
    public void The_last_release_still_accepts_a_converted_database() =>
        Assert.Equal([1L], _test.Database.Read(c => SqlStatement.Query(c, "PRAGMA user_version", row => row.GetInt64(0))));

    [Fact]
    public void Stored_events_lose_the_credentials_of_their_URLs_and_nothing_else()
    {
        string[] stored = ["no URL", "pulled https://anna:secret@example.com/a.img"];
        _test.Database.Write(connection =>
        {
            SqlStatement.Run(connection, "DELETE FROM meta");
            SqlStatement.RunEach(connection, "INSERT INTO event (body) VALUES ($0)", stored.Select(text => new object[] { BodyOf(text) }));
        });

        List<byte[]> bodies = _test.Reopen()
            .Read(c => SqlStatement.Query(c, "SELECT body FROM event ORDER BY sequence", row => (byte[])row.GetValue(0)));

        Assert.DoesNotContain("secret", Encoding.UTF8.GetString(bodies[1]), StringComparison.Ordinal);
        Assert.Equal(
            ["no URL", "pulled https://example.com/a.img"],
            bodies.Select(body => JsonSerializer.Deserialize(body, ApiJson.Default.EventInfo)!.Message), StringComparer.Ordinal);
    }

    public void Dispose() => _test.Dispose();

    private static byte[] BodyOf(string text) => JsonSerializer.SerializeToUtf8Bytes(
        new EventInfo(0, DateTimeOffset.UnixEpoch, "ImagePulled", "a", "a", null, text, Details(text)), ApiJson.Default.EventInfo);

    private static ImmutableSortedDictionary<string, string> Details(string text) =>
        ImmutableSortedDictionary<string, string>.Empty.Add("url", text);
}
