using System.Globalization;
using Kcore.Daemon.Programs;

namespace Kcore.Daemon.Api.Web;

/// <summary>Describes the web process for its supervisor. Pure.</summary>
internal static class WebProgram
{
    public const string Verb = "web";

    /// <summary>The package creates this user. It is not in the group <c>kcore</c>, so it cannot open the ordinary socket.</summary>
    public const string User = "kcore-web";

    private const int FirstUnprivilegedPort = 1024;

    public static ProgramDescription Describe(string kcored, WebDirectory directory, int port, string user) =>
        new("kcore-web.service", "Kcore web UI and API over HTTPS", kcored, [Verb, directory.Root, port.ToString(CultureInfo.InvariantCulture)])
        {
            User = user,
            Output = directory.Log,
            Recognises = line => line is [_, Verb, var root, ..] && root == directory.Root,
            ServiceLines =
            [
                // A build without Native AOT generates code while it runs.
                .. UnitText.Hardening.Remove("MemoryDenyWriteExecute=yes").Replace("ProtectSystem=yes", "ProtectSystem=strict"),
                .. port < FirstUnprivilegedPort
                    ? (string[])["CapabilityBoundingSet=CAP_NET_BIND_SERVICE", "AmbientCapabilities=CAP_NET_BIND_SERVICE"]
                    : ["CapabilityBoundingSet="],
                "PrivateDevices=yes",
                "PrivateTmp=yes",
                "SystemCallFilter=@system-service",
                "SystemCallErrorNumber=EPERM",
                "MemoryMax=512M",
                "TimeoutStopSec=5",
            ],
        };
}
