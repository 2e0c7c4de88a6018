using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Dhcp;
using Kcore.Daemon.Tests.Dataplane;

namespace Kcore.Daemon.Tests.Dhcp;

public sealed class NameFilesTests : IDisposable
{
    private readonly DnsmasqFiles _files = new(Directory.CreateTempSubdirectory("kcore-names").FullName);
    private readonly DataplaneIntent _intent = Intents.With(Intents.Prod);

    private string Folder => _files.NamesOf(DnsResolver.Name);

    public void Dispose() => Directory.Delete(_files.Directory, recursive: true);

    [Fact]
    public void A_check_repairs_changed_deleted_and_foreign_files()
    {
        NameFiles names = new(_files);
        Assert.False(names.Keep(_intent, check: true));
        Dictionary<string, string> right = Read();

        File.Delete(right.Keys.First());
        File.WriteAllText(right.Keys.Last(), "192.0.2.1 wrong\n");
        File.WriteAllText(Path.Combine(Folder, "foreign"), "192.0.2.2 foreign\n");

        Assert.True(names.Keep(_intent, check: true));
        Assert.Equal(right, Read());
        Assert.False(names.Keep(_intent, check: true));
    }

    [Fact]
    public void A_write_that_failed_is_repeated()
    {
        NameFiles names = new(_files);
        names.Keep(_intent, check: true);
        DataplaneIntent more = Intents.With(Intents.Prod with { RemoteNics = Intents.Prod.RemoteNics.With(Intents.Remote("db", 9, 2)) });
        DirectoryInfo obstacle = Directory.CreateDirectory(Path.Combine(Folder, ".new"));

        Assert.NotNull(Record.Exception(() => names.Keep(more, check: false)));
        obstacle.Delete();
        names.Keep(more, check: false);

        Assert.Contains(Read().Values, text => text.Contains(" db\n", StringComparison.Ordinal));
    }

    [Fact]
    public void The_first_check_after_too_many_writes_restarts_the_resolver_once()
    {
        const int Limit = 100;
        NameFiles names = new(_files, writesPerGeneration: Limit);
        DataplaneIntent more = Intents.With(Intents.Prod with { RemoteNics = Intents.Prod.RemoteNics.With(Intents.Remote("db", 9, 2)) });
        names.Keep(_intent, check: true);
        string first = ResolverConfiguration(names);
        Dictionary<string, string> right = Read();

        for (int i = 0; i < Limit / 2; i++)
        {
            names.Keep(more, check: false);
            names.Keep(_intent, check: false);
        }

        Assert.Equal(first, ResolverConfiguration(names));
        bool isRepair = names.Keep(_intent, check: true);
        string second = ResolverConfiguration(names);
        Assert.NotEqual(first, second);
        Assert.False(isRepair);
        Assert.Equal(right, Read());

        names.Keep(more, check: true);
        names.Keep(_intent, check: true);
        Assert.Equal(second, ResolverConfiguration(names));
    }

    [Fact]
    public void Checks_that_write_nothing_do_not_restart_the_resolver()
    {
        const int Limit = 100;
        NameFiles names = new(_files, writesPerGeneration: Limit);
        names.Keep(_intent, check: true);
        string first = ResolverConfiguration(names);

        for (int i = 0; i <= Limit; i++)
        {
            names.Keep(_intent, check: true);
        }

        Assert.Equal(first, ResolverConfiguration(names));
    }

    [Fact]
    public void A_failed_watch_counts_only_for_the_process_that_logged_it()
    {
        _files.Write(_files.LogOf(DnsResolver.Name), $"dnsmasq[77]: failed to create inotify for {Folder}: No space\n");

        Assert.True(new NameFiles(_files).IsUnwatchedBy(77));
        Assert.False(new NameFiles(_files).IsUnwatchedBy(7));
    }

    /// <summary>The daemon restarts dnsmasq when this text changes.</summary>
    private string ResolverConfiguration(NameFiles names) =>
        new DnsResolver(["kbr-prod"], [], names.Generation).Configuration(_files, user: null);

    private Dictionary<string, string> Read() =>
        Directory.GetFiles(Folder).Where(path => Path.GetFileName(path)[0] != '.').ToDictionary(path => path, File.ReadAllText);
}
