using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using Kcore.Contracts;
using Kcore.SystemTests.Lab;
using Kcore.SystemTests.Vms;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;
using Kcore.TestKit.Vms;

namespace Kcore.SystemTests.Ui;

/// <summary>The dialogs that change an object, with real nodes. One node serves the page, and the other one has the VM.</summary>
public sealed partial class OpenDialogTests(ITestOutputHelper output)
{
    private const string Key = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIA4ZsNLBfVWUZxyzE/YKnXXZLDtpyBvtUU9jhRDBwS0";
    private const string Hardware = "vms/pet/hardware > ", Pet = "describe vm pet", Group = "describe group db";

    /// <summary>The forms that need no case.</summary>
    private static readonly string[] _others =
    [
        // They create or delete an object.
        "AddAlert", "AddNode", "CloneVm", "ConnectLan", "CreateGroup", "CreateNetwork", "CreateVm", "DeleteDetached", "DeleteUser",
        "DownloadImage", "Import", "RemoveNode", "Reserve", "TakeSnapshot", "useNewAccount",

        // They request one action, and no field shows a present setting.
        "AttachDevice", "EnterCode", "FailOver", "LogIn", "Maintenance", "MoveDisk", "MoveReplica", "RenewToken", "Restore",
        "SecondFactor", "SetUpTotp", "Trace", "useNewPassword",
    ];

    /// <summary>Each case continues with the objects of the one before it. DIR is the directory of the test.</summary>
    private static readonly Case[] _cases =
    [
        new("ChangeHardware", Hardware + "Change the hardware", ("apart", "dns"), "set vm pet --memory 320M",
            Pet, "'apart':'dns'", "'memoryBytes':335544320"),
        new("ChangeNotes", Hardware + "Change description and labels", ("labels", "mine=1"), "set vm pet --label their=2 --description x",
            Pet, "'mine':'1'", "'their':'2'", "'description':'x'"),
        new("ChangeLogin", Hardware + "Change keys or password", ("keys", Key + "A"), "set vm pet --ssh-key DIR/key.pub",
            Pet, Key + "A", Key + "B"),
        new("ChangeIsos", Hardware + "Change the ISO files", ("second", "DIR/b.iso"), "set vm pet --iso DIR/a.iso --boot iso",
            Pet, "b.iso", "a.iso", "'boot':'iso'"),
        new("ChangeModels", Hardware + "Change the models", ("nic0", "e1000"), "set vm pet --controller ahci", Pet, "'e1000'", "'ahci'"),
        new("AttachDisk", Hardware + "Attach a disk", ("size", "3M"), "attach disk pet --name data --size 5M",
            Pet, ":3145728", ":5242880"),
        new("ResizeDisk", Hardware + "Resize data", ("size", "7M"), "detach disk pet disk1", "get disks", ":7340032", "'pet-disk1'")
        {
            Confirmation = "Resize anyway",
        },
        new("AttachDetached", "disks > Attach pet-disk1", ("name", "back"), "set disk pet data --size 9M", Pet, "'back'", ":9437184"),
        new("ChangeNic", "vms/pet/network > Change the NIC on inner", ("spoofing", "on"), "set vm pet --nic-model rtl8139",
            Pet, "'allowSpoofing':true", "'rtl8139'"),
        new("AttachNic", "vms/pet/network > Attach a NIC", ("network", "outer"), "set vm pet --eject --boot disk --description y",
            Pet, "'outer'", "'description':'y'"),
        new("ChangeNetwork", "networks/outer > Change…", ("ipv6", "on"), "set network outer --dhcp",
            "describe network outer", "'ipv6Cidr'", "'dhcp':true"),
        new("ForwardPort", "networks/inner > Forward a port", ("guest", "pet"), "set network inner --publish 8081:pet:81",
            "describe network inner", "*:8080/tcp", "*:8081/tcp") { More = [("port", "8080"), ("to", "80")] },
        new("AddMembers", "groups/db > Add members", ("members", "mine"), "set group db --allow any:22", Group, "'mine'", "'any:22'")
        {
            Confirmation = "Add anyway",
        },
        new("AddRules", "groups/db > Allow connections", ("rules", "any:80"), "set group db --allow any:81",
            Group, "'any:80'", "'any:81'"),
        new("Join", "vms/pet/firewall > Join a group", ("group", "db"), "set group db --member their", Group, "'pet'", "'their'")
        {
            Confirmation = "Join anyway",
        },
        new("EditSchedule", "backups > More actions for nightly > Change…", ("at", "03:00"),
            "set schedule nightly --keep-daily 30 --keep-monthly 12",
            "describe schedule nightly", "'at':'03:00'", "'keepDaily':30", "'keepMonthly':12"),
        new("MigrateVms", "vms/pet > More actions > Migrate…", ("to", "node-a"), "set vm pet --description z",
            "get vms", "'node':'node-a'", "'description':'z'"),
        new("RenameVm", "vms/pet > More actions > Rename…", ("name", "cat"), "set vm pet --restart never", "describe vm cat", "'never'"),
        new("ChangeUser", "users > Change tom", ("role", "viewer"), "set user tom --vms cat", "get users", "'viewer'", "'cat'"),
        new("ChangeEncryption", "cluster > Change the default encryption", ("encryption", "wireguard"), "cluster set path-mtu 1480",
            "cluster status", "'defaultEncryption':'wireguard'", "'pathMtu':1480"),
        new("ChangeSetting", "cluster > Change the path MTU", ("pathMtu", "1460"), "cluster set encryption none",
            "cluster status", "'pathMtu':1460", "'defaultEncryption':'none'"),
        new("ChangeMesh", "cluster > Change the mesh", ("mesh", "on"), "cluster set path-mtu 1480",
            "cluster status", "'mesh':{'state':", "'pathMtu':1480"),
    ];

    [Fact]
    public void Each_form_has_a_case_or_changes_no_setting()
    {
        Match[] forms =
        [
            .. from file in Repository.Files("Kcore.Web/src").Except(["Kcore.Web/src/kit/Form.tsx"])
               from form in Form().Matches(Repository.Read(file))
               select form,
        ];

        Assert.Equal(Sorted(forms.Select(form => form.Groups["name"].Value)), Sorted(_cases.Select(c => c.Form).Concat(_others)));
        Assert.Empty(forms.Where(form => form.Groups["edits"].Success).Select(form => form.Groups["name"].Value).Intersect(_others));

        static string[] Sorted(IEnumerable<string> names) => [.. names.Order(StringComparer.Ordinal)];
    }

    [Fact]
    public Task No_dialog_undoes_the_change_of_a_colleague_or_accepts_a_harmful_size_unasked() => OwnLan.OnAsync(2, output, async lan =>
    {
        Chromium.Require();
        RequiresVms.Hypervisor();
        await PrepareAsync(lan);
        await using Browser page = await Browser.OpenAsync(lan.Nodes[0].Socket, lan.Directory);
        await AsksAboutSizesAsync(lan, page);
        foreach (Case one in _cases)
        {
            await KeepsBothAsync(lan, page, one);
        }

        page.AssertNoErrors();
    });

    /// <summary>A declaration of the top level that calls a hook for forms.</summary>
    [GeneratedRegex(
        @"^(export )?(function|const) (?<name>\w+)((?!^\w).)*?\buse(Form|(?<edits>Edit))(<[^(\n]*>)?\(",
        RegexOptions.Multiline | RegexOptions.Singleline | RegexOptions.ExplicitCapture,
        Timeout.Infinite)]
    private static partial Regex Form();

    private static async Task<string> KctlAsync(NodeLan lan, string words) =>
        (await lan.Nodes[0].KctlAsync([.. words.Split(' ').Select(word => InDirectory(lan, word))])).OrThrow().Stdout;

    private static string InDirectory(NodeLan lan, string text) => text.Replace("DIR", lan.Directory, StringComparison.Ordinal);

    private static async Task PrepareAsync(NodeLan lan)
    {
        foreach (LanNode node in lan.Nodes)
        {
            node.Start(VmNodes.BiosSettings);
        }

        string key = InDirectory(lan, "DIR/key.pub");
        await File.WriteAllTextAsync(key, Key + "B");
        foreach (string iso in (string[])["a", "b"])
        {
            await Command.OutputAsync("xorriso", "-as", "mkisofs", "-quiet", "-V", iso, "-o", InDirectory(lan, $"DIR/{iso}.iso"), key);
        }

        await NodeLan.OneClusterAsync(lan.Nodes, Browser.Timeout);
        await TestNetwork.CreateAsync(lan, lan.Nodes, "inner", "10.97.0");
        await TestNetwork.CreateAsync(lan, lan.Nodes, "outer", "10.98.0");
        await TestVm.CreateAsync(lan.Nodes[1], "pet", "inner", BootSector.WriteImage(InDirectory(lan, "DIR/a.raw")), "--stopped");
        await KctlAsync(lan, "create group db --member db-*");
        await KctlAsync(lan, "set cluster --https 8443");
        await KctlAsync(lan, "create user tom --role operator");

        // A run of the schedule must not occupy the VM that the dialogs change.
        await KctlAsync(lan, "create vm idle --network inner --image DIR/a.raw --memory 192M --disk 1G --stopped");
        Directory.CreateDirectory(InDirectory(lan, "DIR/share"));
        await KctlAsync(lan, "create schedule nightly --to DIR/share --keep-daily 7 --vm idle --new");
        await KctlAsync(lan, "delete vm idle");
    }

    private static async Task AsksAboutSizesAsync(NodeLan lan, Browser page)
    {
        await page.GoAsync("vms/pet/hardware");
        await page.PressAsync("Change the hardware");
        VmSummary before = (await lan.Nodes[1].VmAsync("pet")).Summary;
        await page.FillAsync(("memory", "4096"));
        await page.SeesAsync("This is 4 TiB. For MiB, type 4096M.", "dialog");
        await page.PressAsync("Change", "Change");
        await page.SeesAsync("memory", ".question");
        Assert.Empty(await Appearance.Desktop.FaultsAsync(page, "question"));
        Assert.Empty(await Appearance.DarkPhone.FaultsAsync(page, "question"));
        Appearance.Desktop.Show(page, "question");

        // The answer to one question does not count for other values.
        await page.FillAsync(("memory", "192M"), ("disk", "10T"));
        await page.MissesAsync("Change anyway", "dialog");
        await page.PressAsync("Change");
        await page.SeesAsync("shrink", ".question");

        await page.GoAsync("vms");
        await page.PressAsync("Create VM");
        await page.FillAsync(("system", "own"), ("image", InDirectory(lan, "DIR/a.raw")));
        await page.FillAsync(("name", "big"), ("memory", "4096"));
        await page.PressAsync("Create VM");
        await page.SeesAsync("memory", ".question");
        await page.MissesAsync("nobody can log in", ".question");

        VmDetail after = await lan.Nodes[1].VmAsync("pet");
        Assert.Equal((before.MemoryBytes, before.DiskBytes), (after.Summary.MemoryBytes, after.Summary.DiskBytes));
        Assert.DoesNotContain("big", await KctlAsync(lan, "get vms"), StringComparison.Ordinal);
    }

    private async Task KeepsBothAsync(NodeLan lan, Browser page, Case one)
    {
        output.WriteLine(one.Form);
        string[] way = one.Way.Split(" > ");
        await page.GoAsync(way[0]);
        await page.PressAsync(way[1..]);
        await page.FillAsync([(one.Mine.Field, InDirectory(lan, one.Mine.Value)), .. one.More]);
        await KctlAsync(lan, one.Theirs);
        string submit = page.Text("dialog [type=submit]");
        await page.PressAsync(one.Confirmation is null ? [] : [submit]);
        await page.FinishAsync(one.Confirmation ?? submit);
        await Until.SeenAsync(Browser.Timeout, $"{one.Form} leaves {string.Join(" and ", one.Found)}", async () =>
        {
            string json = JsonNode.Parse(await KctlAsync(lan, $"{one.Read} -o json"))!.ToJsonString().Replace('"', '\'');
            return one.Found.All(part => json.Contains(part, StringComparison.Ordinal)) ? null : json;
        });
    }

    /// <param name="Form">The component.</param>
    /// <param name="Way">The view, and the buttons that open the dialog.</param>
    /// <param name="Theirs">The command of the colleague, while the dialog is open.</param>
    /// <param name="Read">The command whose JSON must then have all parts of <paramref name="Found"/>.</param>
    private sealed record Case(
        string Form, string Way, (string Field, string Value) Mine, string Theirs, string Read, params string[] Found)
    {
        public (string, string)[] More { get; init; } = [];

        /// <summary>The button of a question.</summary>
        public string? Confirmation { get; init; }
    }
}
