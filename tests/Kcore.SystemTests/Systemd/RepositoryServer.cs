using System.Globalization;
using Kcore.TestKit;
using Kcore.TestKit.Processes;

namespace Kcore.SystemTests.Systemd;

/// <summary>An apt repository that <c>packaging/build-repo</c> writes with a new key, and that a web server on the switch of a LAN can serve.</summary>
internal sealed class RepositoryServer : IDisposable
{
    /// <summary>The scripts are copied, so that they publish only the packages that a test names.</summary>
    private const string Publish = """
        if [ ! -e key.asc ]; then
          cp -r "$0/packaging" "$0/Directory.Build.props" .
          mkdir -m 0700 gnupg
          trap 'gpgconf --homedir gnupg --kill all' EXIT
          gpg --homedir gnupg --batch --passphrase '' --quick-generate-key test ed25519 sign 3y
          gpg --homedir gnupg --armor --export-secret-keys > key.asc
        fi
        packaging/build-repo --key key.asc --url "$1" --only "$(dpkg --print-architecture)" --add "$2" --out www/kcore
        """;

    /// <summary>Arguments: a package, and the version of its copy.</summary>
    private const string Repack = """
        dpkg-deb --raw-extract "$0" next
        sed -i "s/^Version: .*/Version: $1/" next/DEBIAN/control
        echo "$1" > next/usr/share/kcore/version
        dpkg-deb --build -Znone next next.deb
        """;

    private readonly DirectoryInfo _home = Directory.CreateTempSubdirectory("kcore-");

    public static string Url { get; } = $"http://{SystemdLan.Router}/kcore";

    public string Keyring => PathOf("www/kcore/kcore-archive-keyring.deb");

    public Task PublishAsync(string package) => RunAsync(Publish, Repository.Root, Url, Path.GetFullPath(package));

    /// <summary>Publishes the files of a package under another version.</summary>
    public async Task PublishAsAsync(string package, string version)
    {
        await RunAsync(Repack, Path.GetFullPath(package), version);
        await PublishAsync(PathOf("next.deb"));
    }

    public BackgroundProcess Serve(SystemdLan lan) => BackgroundProcess.Start(
        "nsenter",
        ["--target", lan.SwitchPid.ToString(CultureInfo.InvariantCulture), "--net", "python3", "-m", "http.server", "--directory", PathOf("www"), "80"],
        PathOf("server.log"));

    public void Dispose() => _home.Delete(recursive: true);

    private string PathOf(string name) => Path.Combine(_home.FullName, name);

    private async Task RunAsync(string script, params string[] arguments) =>
        (await Command.RunAsync("env", [$"--chdir={_home.FullName}", "sh", "-euc", script, .. arguments], limit: TimeSpan.FromMinutes(5))).OrThrow();
}
