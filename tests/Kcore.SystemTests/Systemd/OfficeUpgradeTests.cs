using System.Diagnostics;
using System.Globalization;
using System.Text.Json;
using Kcore.Contracts;
using Kcore.SystemTests.Lab;
using Kcore.SystemTests.Sites;
using Kcore.SystemTests.Systemd.Parts;
using Kcore.SystemTests.Tofu;
using Kcore.SystemTests.Vms;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;
using Kcore.TestKit.Vms;

namespace Kcore.SystemTests.Systemd;

/// <summary>The released packages create an <see cref="Office"/> and all its data. The third host also keeps the offsite copy.</summary>
[Trait("Category", "slow")]
[Collection(Alone.Name)]
public sealed class OfficeUpgradeTests(ITestOutputHelper output) : IDisposable
{
    private const string Shop = "shop", Restic = "/usr/bin/restic", NewPackage = "/root/new.deb", PasswordFile = "/root/restic-password";

    private const string Password = "correct-horse-battery";

    private const string ListAccounts = "for kind in users tokens; do kctl get $kind -o json | jq -c '.[] | [.name, .role, .vms]'; done";

    private static readonly string _url = $"https://{Office.ClusterAddress}:8443";
    private static readonly string _shopAddress = $"{SystemdLan.AddressOf(121)}";
    private static readonly string _offsite = $"sftp:root@{SystemdLan.AddressOf(3)}:/srv/offsite";

    private static readonly string _resources = $$"""
        resource "kcore_network" "private" {
          name       = "private"
          type       = "vxlan"
          gateway_ip = "10.250.0.1/24"
        }

        resource "kcore_firewall_group" "web" {
          name    = "web"
          members = ["{{Shop}}"]
          allow   = ["any:80"]
        }

        resource "kcore_vm" "shop" {
          name               = "{{Shop}}"
          cpu                = 1
          memory_bytes       = "192M"
          storage_size_bytes = "1G"
          disks              = [{ image = "{{Path.GetFileName(Office.Image)}}" }, { name = "records", size_bytes = "128M" }]
          nics               = [{ network = "lan", ip = "{{_shopAddress}}" }, { network = kcore_network.private.name }]
          target_node        = "h2"
          protect            = true
          depends_on         = [kcore_firewall_group.web]
        }

        resource "kcore_backup_schedule" "nightly" {
          name        = "nightly"
          to          = "/srv/backup"
          nodes       = ["h1"]
          keep_daily  = 7
          check       = true
          copy_to     = "{{_offsite}}"
          copy_secret = "{{Password}}"
        }
        """;

    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("kcore-");
    private string _pin = "";

    [Fact]
    public Task An_office_of_the_last_release_is_upgraded_by_one_command_and_keeps_its_guests_users_plan_and_backups() =>
        RunAsync(usesCable: false, rentsWitness: false);

    [Fact]
    public Task An_office_of_the_last_release_with_a_cable_is_upgraded_by_one_command_and_changes_to_a_rented_witness() =>
        RunAsync(usesCable: true, rentsWitness: true);

    public void Dispose() => _directory.Delete(recursive: true);

    private static async Task HealthyAsync(Office office)
    {
        await office.HealthyAsync();
        await office.HealthyAsync(Shop);
    }

    private static async Task<AccountReceipt> CreateAccountAsync(Office office, params string[] words) =>
        JsonSerializer.Deserialize(await office.KctlAsync(["create", .. words, "-o", "json"]), ApiJson.Default.AccountReceipt)!;

    /// <summary>Lets the schedule make a backup, and waits for its offsite copy.</summary>
    private static async Task<Backup> BackUpAsync(Office office, string vm, GuestWatch guest)
    {
        long before = guest.Record;
        await office.KctlAsync("backup", "vm", vm, "--schedule", "nightly", "--wait");
        string name = (await LatestAsync("--schedule", "nightly"))!;
        await Until.SeenAsync(Office.Timeout, $"the other site has backup {name} of {vm}", async () =>
            await LatestAsync("--from", _offsite, "--password-file", PasswordFile) == name
                ? null
                : await office.KctlAsync("get", "schedules"));
        await guest.ReportsAsync(Office.Timeout);
        return new Backup(vm, name, before, guest.Record);

        async Task<string?> LatestAsync(params string[] source)
        {
            string list = await office.KctlAsync(["backup", "list", vm, .. source, "-o", "json"]);
            return JsonSerializer.Deserialize(list, ApiJson.Default.ImmutableArraySingleBackup).MaxBy(backup => backup.Time)?.Name;
        }
    }

    /// <summary>Waits until the guest answers after another boot, and checks that its disks lack no earlier record.</summary>
    /// <returns>The last record on its disks.</returns>
    private static async Task<long> RecordAfterBootAsync(GuestWatch guest, GuestAnswer before)
    {
        GuestAnswer found = before;
        await Until.SeenAsync(Office.Timeout, "the guest has booted again", async () =>
            (found = await guest.AskAsync()).BootId == before.BootId ? $"{found}" : null);
        Assert.True(found.IsWhole, $"{found}");
        return found.Record;
    }

    private static async Task FailOverAsync(Office office, GuestWatch guest)
    {
        await HealthyAsync(office);
        GuestAnswer before = await guest.AskAsync();
        await office.Servers[0].PowerOffAsync();
        long flushed = guest.FaultlessRecord;

        Assert.InRange(await RecordAfterBootAsync(guest, before), flushed, long.MaxValue);
        await Until.SeenAsync("the cluster has its address", async () =>
            await office.ReachesAsync(Office.ClusterAddress) ? null : "no answer");
        await office.BootAsync(office.Servers[0]);
        await HealthyAsync(office);
    }

    private static async Task RestoreAsync(Office office, GuestWatch guest, Backup backup, params string[] source)
    {
        GuestAnswer before = await guest.AskAsync();
        await office.KctlAsync(["restore", "vm", backup.Vm, .. source, "--backup", backup.Name, "--replace", "--force"]);
        Assert.InRange(await RecordAfterBootAsync(guest, before), backup.RecordBefore, backup.RecordAfter);
    }

    private async Task RunAsync(bool usesCable, bool rentsWitness)
    {
        Skip.For(SystemdLan.WhyNot());
        Assert.SkipUnless(File.Exists(Restic), "needs the program restic (./dev setup installs it)");
        Workspace.SkipWithoutTofu();
        string image = await RequiresVms.TinyAsync();
        string released = await ClusterUpgradeTests.ReleasedAsync("--deb", ClusterUpgradeTests.LastRelease);
        await using NodeLan namespaces = await NodeLan.CreateAsync(0);
        await using SystemdLan lan = await SystemdLan.BootAsync(rentsWitness ? 4 : 3, losesUnflushed: true);
        await using var office = new Office(lan);
        var tofu = new Workspace(office.Users, _directory.FullName, output);

        // Each watch needs a namespace of its own. The third host stays in the LAN if its node leaves.
        string atThirdHost = $"{office.Users}-third";
        await Command.OutputAsync("ip", "netns", "attach", atThirdHost, $"{lan.Hosts[2].Leader}");
        try
        {
            await tofu.InstallAsync(Path.Combine(Path.GetDirectoryName(released)!, "terraform-provider-kcore.deb"));
            await office.CreateAsync(image, released, usesCable);
            await FurnishAsync(office, tofu);
            using GuestWatch files = await GuestWatch.StartAsync(office.Users, Office.VmAddress);
            using GuestWatch shop = await GuestWatch.StartAsync(atThirdHost, _shopAddress);
            string login = await CreateUserAsync(office), accounts = await office.Witness.RunAsync("sh", "-euc", ListAccounts);
            Backup ofFiles = await BackUpAsync(office, Office.Vm, files), ofShop = await BackUpAsync(office, Shop, shop);
            await CheckCableAsync();

            await KeepGuestsAsync([files, shop], () => UpgradeAsync(office));

            await CheckCableAsync();
            Assert.Equal(accounts, await office.Witness.RunAsync("sh", "-euc", ListAccounts));
            Assert.Contains("\"anna\"", await RequestAsync(office, "whoami", "--oauth2-bearer", login), StringComparison.Ordinal);
            await LogInAsync(office, new LoginRequest(Name: "anna", Password: Password));
            await tofu.AssertNoChangesAsync();
            await tofu.InstallAsync(PackageFile.Provider);
            await tofu.RunAsync("init", "-upgrade");
            await tofu.AssertNoChangesAsync();
            await BackUpAsync(office, Shop, shop);
            if (rentsWitness)
            {
                await OfficeLine.ConnectAsync(namespaces, office, rented: lan.Hosts[3]);
                await KeepGuestsAsync([files, shop], () => ReplaceWitnessAsync(office, rented: lan.Hosts[3]));
                await CheckCableAsync();
            }

            Assert.All([files, shop], guest => Assert.Equal((0, 0), (guest.EndedConnections, guest.FailedWrites)));

            await FailOverAsync(office, files);
            await RestoreAsync(office, files, ofFiles, "--schedule", "nightly");
            await RestoreAsync(office, shop, ofShop, "--from", _offsite, "--password-file", PasswordFile);
            await HealthyAsync(office);
            await CheckCableAsync();
            await tofu.AssertNoChangesAsync();
        }
        catch (Exception e)
        {
            // The exception for a crashed daemon would replace this one.
            output.WriteLine($"{e.Message}\n{await office.JournalsAsync()}");
            throw;
        }
        finally
        {
            await Command.RunAsync("ip", ["netns", "delete", atThirdHost]);
        }

        Task CheckCableAsync() => usesCable ? office.UsesCableAsync() : Task.CompletedTask;
    }

    private async Task FurnishAsync(Office office, Workspace tofu)
    {
        SystemdHost first = office.Servers[0];
        await office.KctlAsync("pull", "image", Office.Image);
        File.Copy(Restic, first.PathOf(Restic));
        await first.RunAsync("sh", "-euc", $"umask 077; mkdir /srv/backup; echo {Password} > {PasswordFile}; sync --file-system /");
        await office.KctlAsync("set", "cluster", "--https", "8443");
        string token = (await CreateAccountAsync(office, "token", "tofu", "--role", "admin")).Token!;
        await Until.SeenAsync("the address of the cluster accepts the token", async () =>
        {
            string status = await office.KctlAsync("cluster", "status", "-o", "json");
            _pin = JsonSerializer.Deserialize(status, ApiJson.Default.ClusterReport)!.Https?.Pin ?? CertificatePin.Prefix;
            await RequestAsync(office, "whoami", "--oauth2-bearer", token);
            return null;
        });
        (tofu.Variables["KCORE_HOST"], tofu.Variables["KCORE_TOKEN"], tofu.Variables["KCORE_PIN"]) = (_url, token, _pin);
        await tofu.ConfigureAsync(_resources);
        await tofu.RunAsync("init");
        await tofu.ApplyAsync();
        await office.KctlAsync("set", "schedule", "nightly", "--new");
        await tofu.AssertNoChangesAsync();
        await HealthyAsync(office);
        foreach (string vm in (string[])[Office.Vm, Shop])
        {
            await Until.SeenAsync(Office.Timeout, $"{vm} has booted", async () =>
                await office.KctlAsync("console", "vm", vm, "--log") is var log
                    && log.Contains(TestVm.ReadyLine, StringComparison.Ordinal) ? null : log);
        }
    }

    /// <summary>Runs a change, and checks that no guest has restarted, lost its connection or failed to write.</summary>
    private async Task KeepGuestsAsync(GuestWatch[] guests, Func<Task> change)
    {
        GuestAnswer[] before = await Task.WhenAll(guests.Select(guest => guest.AskAsync()));
        long begun = Stopwatch.GetTimestamp();

        await change();

        foreach ((GuestWatch guest, GuestAnswer earlier) in guests.Zip(before))
        {
            await guest.ReportsAsync(Office.Timeout);
            output.WriteLine(string.Create(CultureInfo.InvariantCulture, $"no LAN for {guest.LongestSilence(begun).TotalSeconds:0.0} s"));
            Assert.Equal(earlier.BootId, (await guest.AskAsync()).BootId);
            Assert.Equal((0, 0), (guest.EndedConnections, guest.FailedWrites));
        }
    }

    private async Task UpgradeAsync(Office office)
    {
        SystemdHost first = office.Servers[0];
        File.Copy(PackageFile.Find(), first.PathOf(NewPackage));

        // The hosts reach no mirror, for which apt would wait.
        await Task.WhenAll(office.Hosts.Select(host => host.RunAsync("sh", "-c", "cd /etc/apt && rm -f sources.list sources.list.d/*")));

        CommandResult upgrade = await first.TryAsync(["kctl", "cluster", "upgrade", "--package", NewPackage], 3 * Office.Timeout);

        output.WriteLine($"{upgrade.OrThrow()}");
        await HealthyAsync(office);
        string version = await first.RunAsync("dpkg-deb", "--field", NewPackage, "Version");
        Assert.Equal(string.Concat(Enumerable.Repeat(version, 3)), await ClusterUpgradeTests.VersionsAsync(first));
    }

    /// <summary>Adds a witness as <c>docs/guide/sites.md</c> says, and removes the old one as <c>maintenance.md</c> says.</summary>
    private async Task ReplaceWitnessAsync(Office office, SystemdHost rented)
    {
        (SystemdHost first, SystemdHost old) = (office.Servers[0], office.Witness);
        await RootLogin.AllowKeyAsync(first.PathOf("/root/.ssh/id_ed25519.pub"), rented);

        await ShowAsync("set", "cluster", "--mesh", "on");
        await ShowAsync("node", "install", "--ssh", $"root@{OfficeLine.RentedAddress}", "--package", NewPackage, "--witness");
        await ShowAsync("node", "drain", old.Name, "--move");
        await ShowAsync("node", "leave", old.Name);
        await ShowAsync("cluster", "status");
        (await old.TryAsync(["apt-get", "purge", "--yes", "kcore"], Office.Timeout)).OrThrow();

        office.Witness = rented;
        await Until.SeenAsync(Office.Timeout, "the rented witness votes instead of the old one", async () =>
        {
            string nodes = await office.KctlAsync("get", "nodes");
            bool isReplaced = nodes.Contains("voter,witness", StringComparison.Ordinal)
                && !nodes.Contains($"\n{old.Name} ", StringComparison.Ordinal);
            return isReplaced ? null : nodes;
        });
        await HealthyAsync(office);
        string paths = await rented.RunAsync("kctl", "get", "nodes", "-o", "wide");
        output.WriteLine(paths);
        Assert.Contains($" {OfficeLine.RouterAddress}:", paths, StringComparison.Ordinal);

        async Task ShowAsync(params string[] words) =>
            output.WriteLine($"{(await first.TryAsync(["kctl", .. words], Office.Timeout)).OrThrow()}");
    }

    /// <returns>The token of the login that has set the password.</returns>
    private async Task<string> CreateUserAsync(Office office)
    {
        string link = (await CreateAccountAsync(office, "user", "anna", "--role", "operator", "--vms", "shop*")).Link!;
        string login = await LogInAsync(office, new LoginRequest(Code: link.Split('#')[1]));
        await RequestAsync(office, "password", "--oauth2-bearer", login, "--json", $$"""{"password":"{{Password}}"}""");
        return login;
    }

    private async Task<string> LogInAsync(Office office, LoginRequest request)
    {
        string reply = await RequestAsync(office, "login", "--json", JsonSerializer.Serialize(request, ApiJson.Default.LoginRequest));
        return JsonSerializer.Deserialize(reply, ApiJson.Default.LoginReply)!.Token;
    }

    /// <summary>Sends a request to the address of the cluster, which must have the certificate from before the upgrade.</summary>
    private Task<string> RequestAsync(Office office, string route, params string[] options) => office.Witness.RunAsync(
        ["curl", "--silent", "--show-error", "--fail-with-body", "--insecure", "--pinnedpubkey", _pin, .. options, $"{_url}/v1/{route}"]);

    /// <summary>A backup, with the last records that its guest had reported before and after it.</summary>
    private sealed record Backup(string Vm, string Name, long RecordBefore, long RecordAfter);
}
