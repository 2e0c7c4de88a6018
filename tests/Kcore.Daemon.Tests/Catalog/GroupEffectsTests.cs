using Kcore.Contracts;
using Kcore.Daemon.Tests.Vms.Commands;
using Kcore.TestKit.Lan;

namespace Kcore.Daemon.Tests.Catalog;

public sealed class GroupEffectsTests
{
    [Fact]
    public async Task A_dry_run_names_what_a_change_cuts_off_or_opens_and_changes_nothing()
    {
        await using VmBench bench = await VmBench.StartAsync();
        TokenClient root = new(bench.Socket);
        await bench.CreateAsync("payroll", "--stopped");
        await bench.RunAsync("create group db --member Payroll --allow any:22");
        await bench.RunAsync("create group web --member web-* --allow db:80");
        (string Request, string Warnings)[] cases =
        [
            ("PATCH /v1/groups/db?dryRun=true {'removeAllow':['any:22']}", "nobody may then connect to payroll"),
            ("PATCH /v1/groups/db?dryRun=true {'allow':['none']}", "nobody may then connect to payroll|this removes the rule any:22"),
            ("PATCH /v1/groups/db?dryRun=true {'allow':['any:80']}", ""),
            ("PATCH /v1/groups/db?dryRun=true {'outgoing':['any:443']}", "payroll may then connect only to what a rule allows"),
            ("PATCH /v1/groups/web?dryRun=true {'members':['typo']}", "no guest matches typo yet"),
            ("DELETE /v1/groups/db?dryRun=true",
                "everybody may then connect to payroll, because no other firewall group limits that|"
                + "the rule db:80 of firewall group 'web' then no longer covers payroll"),
        ];

        foreach ((string request, string warnings) in cases)
        {
            Assert.Equal((request, warnings), (request, string.Join('|', (await root.SendAsync(request)).Json["warnings"]!.AsArray())));
        }

        Assert.Equal("Payroll", (string?)(await root.SendAsync($"GET {Routes.Groups}?guest=payroll")).Json[0]!["memberAs"]![0]);
        string refusal = (await bench.TryAsync("set group db --lift-allow --allow any:22")).Stderr;
        Assert.Contains("cannot be combined with --allow", refusal, StringComparison.Ordinal);
        await bench.RunAsync("set group db --lift-allow");
        Assert.Null((await root.SendAsync($"GET {Routes.Groups}/db")).Json["spec"]!["allow"]);
    }
}
