namespace Kcore.SystemTests.Systemd;

/// <summary>Makes another build of a package on a host.</summary>
internal static class PackageVariant
{
    public const string BreakDaemon = """printf '#!/bin/sh\necho "this build is broken" >&2; exit 1\n' > usr/sbin/kcored""";

    private const string Make = """
        cd "$(mktemp -d -p /root)"
        dpkg-deb --raw-extract "$0" .
        version=$(sed -n 's/^Version: //p' DEBIAN/control)$1
        sed -i "s/^Version: .*/Version: $version/" DEBIAN/control
        echo "$version" > usr/share/kcore/version
        eval "$2"
        chmod 755 .
        dpkg-deb --build -Znone . "$3"
        rm -r "$PWD"
        """;

    /// <param name="suffix">Is appended to the version.</param>
    /// <param name="change">Shell commands that run in the root of the unpacked package.</param>
    /// <returns>The path of the new package on the host.</returns>
    public static async Task<string> MakeAsync(SystemdHost host, string package, string suffix, string change = "true")
    {
        string path = $"/root/kcore{suffix}.deb";
        (await host.TryAsync(["sh", "-euc", Make, package, suffix, change, path], TimeSpan.FromMinutes(2))).OrThrow();
        return path;
    }

    /// <summary>Declares the exits that <see cref="BreakDaemon"/> causes.</summary>
    public static void PlanBrokenDaemon(SystemdLan lan) => lan.Hosts.ToList().ForEach(host => host.Crashes.Plan("1/FAILURE"));
}
