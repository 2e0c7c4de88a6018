using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;

namespace Kcore.SystemTests.Backups;

/// <summary>The S3 server of SeaweedFS. Debian has none, so it comes from conda-forge.</summary>
internal sealed class S3Site(NodeLan lan) : OtherSite(lan)
{
    private static readonly string _prefix = Path.Combine(TestKit.Repository.Root, "out/tools/seaweedfs");
    private static readonly string _program = Path.Combine(_prefix, "bin/weed");

    public override string Repository => $"s3:http://{Address}:{Port}/kcore";

    protected override int Port => 8333;

    protected override string[] Server =>
    [
        _program, "-logtostderr", "server", $"-dir={PathOf("store")}", $"-ip={Address}", "-master.volumeSizeLimitMB=64", "-volume.max=20",
        "-master.telemetry=false", "-s3", $"-s3.port={Port}", $"-s3.config={PathOf("s3.json")}",
    ];

    public static async Task<S3Site> StartAsync(NodeLan lan)
    {
        if (!File.Exists(_program))
        {
            Assert.SkipWhen((await Command.RunAsync("sh", ["-c", "command -v micromamba"])).ExitCode != 0, "needs micromamba, which installs SeaweedFS");
            string[] install = ["create", "-y", "-p", _prefix, "-c", "conda-forge", "seaweedfs=4"];
            (await Command.RunAsync("micromamba", install, limit: TimeSpan.FromMinutes(10))).OrThrow();
        }

        var site = new S3Site(lan);
        await site.CreateAsync();
        Directory.CreateDirectory(site.PathOf("store"));
        await File.WriteAllTextAsync(site.PathOf("s3.json"), $$"""
            {"identities": [{"name": "kcore", "actions": ["Admin"], "credentials": [{"accessKey": "kcore", "secretKey": "{{site.SecretKey}}"}]}]}
            """);
        await site.StartServerAsync();
        return site;
    }
}
