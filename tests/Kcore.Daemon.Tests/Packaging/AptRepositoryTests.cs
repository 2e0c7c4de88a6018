using Kcore.TestKit.Processes;

namespace Kcore.Daemon.Tests.Packaging;

/// <summary><c>packaging/build-repo</c> with packages that have no files. The real apt reads the result, with a root directory of its own.</summary>
[Trait("Category", "long")]
public sealed class AptRepositoryTests : IDisposable
{
    /// <summary>
    /// <c>build</c> leaves packages as <c>./dev deb arm64</c> does. <c>trust</c> installs the present keyring for <c>update</c>, which is
    /// <c>apt-get update</c> without a cache.
    /// </summary>
    private const string Functions = """
        trap 'gpgconf --kill all' EXIT
        export APT_CONFIG=$PWD/apt.conf TMPDIR=$PWD/tmp
        mkdir -p tmp
        deb() {
          mkdir -p made/DEBIAN "$(dirname "$4")"
          printf 'Package: %s\nVersion: %s\nArchitecture: %s\nMaintainer: a <a@example.org>\nKcore-Feature-Level: 7\nDescription: %s\n' \
            "$1" "$2" "$3" "${5:-test}" > made/DEBIAN/control
          SOURCE_DATE_EPOCH=1 dpkg-deb --build -Znone made "$4" > /dev/null
        }
        build() {
          for arch in amd64 arm64; do
            [[ $arch == "$(dpkg --print-architecture)" ]] && to=tree/out || to=tree/out/$arch
            for name in kcore terraform-provider-kcore; do deb $name "$1" $arch $to/$name.deb "${2:-}"; done
          done
        }
        key() { gpg --batch --quiet --passphrase '' "${@:4}" --quick-generate-key "$1" "$2" sign "$3"; }
        fingerprint() { gpg --with-colons --list-keys "$1" | awk -F: '$1 == "fpr" && !seen++ { print $10 }'; }
        repo() { tree/packaging/build-repo --url "file:$PWD/www" --out www "$@" > /dev/null; }
        trust() { dpkg-deb --extract www/kcore-archive-keyring.deb host; dpkg-deb --field www/kcore-archive-keyring.deb Version; }
        update() {
          rm -rf host/var
          mkdir -p host/etc/apt/{sources.list.d,preferences.d,apt.conf.d} host/var/{lib/apt/lists,cache/apt/archives}/partial
          echo "Dir \"$PWD/host\"; APT::Architectures { amd64; arm64; }; APT::Sandbox::User \"$(id -un)\";" > apt.conf
          sed "s|^Signed-By: |&$PWD/host|" www/kcore.sources > host/etc/apt/sources.list.d/kcore.sources
          apt-get --quiet=2 update
        }
        contents() { find www -type f -exec sha256sum {} + | sort; }

        """;

    private const string Past = "--faked-system-time 20200101T000000";

    private readonly PackagingTree _tree = new();

    public void Dispose() => _tree.Dispose();

    [Fact]
    public async Task Apt_verifies_the_repository_and_finds_both_architectures_and_the_older_versions()
    {
        await BeginAsync("key owner ed25519 3y; gpg --armor --export-secret-keys owner > key.asc; gpgconf --kill all; rm -r .gnupg");

        await RunAsync("""
            build 0.2.0+1; deb kcore 0.1.0 amd64 old.deb
            (umask 077; repo --key key.asc --add old.deb)
            build 0.2.0+2; repo --key key.asc
            trust; update
            """);

        Assert.Equal(
            ["kcore:amd64 0.2.0+2 0.2.0+1 0.1.0", "kcore:arm64 0.2.0+2 0.2.0+1", "terraform-provider-kcore:arm64 0.2.0+2 0.2.0+1"],
            (await RunAsync("""
                for name in kcore:amd64 kcore:arm64 terraform-provider-kcore:arm64; do
                  echo $name $(apt-cache show $name | sed -n 's/^Version: //p')
                done
                """)).Split('\n'));
        Assert.Contains("Kcore-Feature-Level: 7", await RunAsync("apt-cache show kcore"), StringComparison.Ordinal);
        await RunAsync("apt-get download kcore:amd64=0.1.0 kcore-archive-keyring; cmp old.deb kcore_*.deb; cmp {.,www}/kcore-archive-keyring*.deb");

        // A web server can read everything, and no copy of the secret key remains.
        Assert.Equal("", await RunAsync("find www -type l -o -not -perm -o=r -o -name '.*'; find tmp -mindepth 1"));
        Assert.DoesNotContain("secret", await RunAsync("gpg --list-packets host/usr/share/keyrings/*"), StringComparison.Ordinal);

        // The detached signature and the indexes by hash suffice. The index of the first run is still there.
        await RunAsync("rm www/dists/stable/{InRelease,main/*/Packages*}; update; apt-cache show kcore");
        Assert.Equal("4", await RunAsync("ls www/dists/stable/main/binary-arm64/by-hash/SHA256 | wc -l"));
        Assert.Contains("is not signed", (await TryAsync("echo 'Version: 2' >> www/dists/stable/Release; update")).Stderr, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_refused_run_and_a_check_change_nothing()
    {
        await BeginAsync("key owner ed25519 3y; build 0.2.0+1; repo --key owner; deb kcore 0.1.0 amd64 old.deb; deb nano 1 amd64 nano.deb");
        string before = await RunAsync("contents");
        (string Script, string Error)[] refusals =
        [
            ("repo --key owner --url apt.example.org", "--url needs an address"),
            ("repo --key owner --only i386", "--only needs amd64 or arm64"),
            ("repo --key owner --add nano.deb", "not a package of Kcore"),
            ("repo --key owner --check --add missing.deb", "not a Debian package"),
            ("head -c -2000 old.deb > cut.deb; repo --key owner --add cut.deb", "is damaged"),
            ("repo --key nobody", "neither a file nor a secret key"),
            ("gpg --export owner > public.gpg; repo --key public.gpg", "contains no secret key"),
            ("repo --key public.gpg --out .", "which will be public"),
            ("build 0.2.0+1 other; repo --key owner --add old.deb", "has the same version"),
            ("rm -r tree/out; repo --key owner --out new --add old.deb", "no package kcore for arm64"),
        ];

        foreach ((string script, string error) in refusals)
        {
            CommandResult refused = await TryAsync(script);
            Assert.True(refused.ExitCode == 1 && refused.Stderr.Contains(error, StringComparison.Ordinal), refused.ToString());
        }

        Assert.Equal(before, await RunAsync("repo --check --key owner --add old.deb; contents"));
        await RunAsync("repo --key owner --out new --add old.deb --only amd64; test -f new/pool/main/kcore_0.1.0_amd64.deb");
    }

    [Fact]
    public async Task Hosts_follow_a_renewed_and_a_replaced_key_by_upgrades_of_the_keyring()
    {
        await BeginAsync($"key old ed25519 50y {Past}; key new ed25519 50y {Past}; build 0.2.0+1");
        string version = await RunAsync("repo --key old; trust");
        Assert.Equal(version, await RunAsync("repo --key old; trust"));

        // A host that has missed the step with both keys cannot follow.
        CommandResult skipped = await TryAsync("cp -r www kept; repo --key new; update");
        Assert.NotEqual(0, skipped.ExitCode);
        Assert.Contains($"hosts with kcore-archive-keyring {version} will refuse", skipped.Stderr, StringComparison.Ordinal);
        await RunAsync("rm -r www; mv kept www");

        foreach (string step in (string[])["gpg --quick-set-expire $(fingerprint old) 60y; repo --key old", "repo --key old --key new", "repo --key new"])
        {
            string next = await RunAsync($"{step}; update; trust");
            await RunAsync($"dpkg --compare-versions {version} lt {next}");
            version = next;
        }

        Assert.Equal("1", await RunAsync("gpg --with-colons --show-keys host/usr/share/keyrings/* | grep -c ^pub"));
    }

    [Theory]
    [InlineData($"key owner ed25519 1y {Past}", "has expired")]
    [InlineData($"key owner rsa2048 never {Past} --cert-digest-algo SHA1", "SHA-1")]
    [InlineData($"gpg --batch --passphrase '' {Past} --quick-generate-key owner ed25519 cert never", "no secret signing key")]
    [InlineData(
        $"""
        gpg --batch --passphrase '' {Past} --quick-generate-key owner ed25519 cert never
        gpg --batch --passphrase '' --faked-system-time 20210101T000000 --quick-add-key $(fingerprint owner) ed25519 sign 1y
        """,
        "signing subkey")]
    public async Task A_key_that_Debian_13_would_refuse_is_refused_with_the_command_that_repairs_it(string create, string reason)
    {
        await BeginAsync($"{create}; build 0.2.0+1; printf 'batch\\npassphrase-file /dev/null\\npinentry-mode loopback\\n' > .gnupg/gpg.conf");

        CommandResult refused = await TryAsync("repo --key owner");

        Assert.Contains(reason, refused.Stderr, StringComparison.Ordinal);
        Assert.False(Directory.Exists(_tree.PathOf("www")));
        await RunAsync($"{refused.Stderr.Split("Next: ")[1]}repo --key owner; trust; update");
    }

    [Fact]
    public async Task The_agent_of_gpg_asks_for_the_passphrase()
    {
        await BeginAsync("""
            key owner ed25519 3y --passphrase secret --s2k-count 65536; gpgconf --kill all; build 0.2.0+1
            echo "pinentry-program $PWD/pinentry" > .gnupg/gpg-agent.conf
            echo '#!/bin/sh' > pinentry; chmod +x pinentry
            echo 'echo OK; while read -r word _; do [ "$word" != GETPIN ] || echo "D $(cat ~/typed)"; echo OK; done' >> pinentry
            """);

        Assert.Contains("gpg cannot sign", (await TryAsync("echo wrong > typed; repo --key owner")).Stderr, StringComparison.Ordinal);
        Assert.Equal("", await RunAsync("contents"));
        await RunAsync("echo secret > typed; repo --key owner; trust; update");
    }

    private async Task BeginAsync(string script)
    {
        Assert.SkipUnless(File.Exists("/usr/bin/gpg-agent") && File.Exists("/usr/bin/apt-get"), "needs apt and gnupg (./dev setup installs it)");
        await _tree.CreateAsync();
        await RunAsync(script);
    }

    private Task<string> RunAsync(string script) => _tree.RunAsync(Functions + script);

    private Task<CommandResult> TryAsync(string script) => _tree.TryAsync(Functions + script);
}
