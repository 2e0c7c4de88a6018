using System.ComponentModel;
using System.Runtime.ExceptionServices;
using System.Runtime.InteropServices;
using Kcore.TestKit.Processes;
using Microsoft.Win32.SafeHandles;

namespace Kcore.TestKit.Lan;

/// <summary>Network namespaces by name.</summary>
public static partial class Netns
{
    private const int CloneNewNet = 0x40000000;

    /// <summary>
    /// Runs the function on a new thread inside the namespace. A socket that is created there belongs to the namespace for its whole life, so any
    /// thread can use it afterwards.
    /// </summary>
    public static T Run<T>(string name, Func<T> function)
    {
        T result = default!;
        ExceptionDispatchInfo? failure = null;
        // A thread that has changed its namespace must not return to the thread pool, so use a new one.
        Thread thread = new(() =>
        {
            try
            {
                using SafeFileHandle handle = File.OpenHandle($"/run/netns/{name}", options: FileOptions.None);
                if (SetNs(handle, CloneNewNet) != 0)
                {
                    throw new Win32Exception(Marshal.GetLastPInvokeError(), $"setns {name}");
                }

                result = function();
            }
            catch (Exception e)
            {
                failure = ExceptionDispatchInfo.Capture(e);
            }
        });
        thread.Start();
        thread.Join();
        failure?.Throw();
        return result;
    }

    /// <summary>Sets a sysctl (path below /proc/sys) of the namespace. Returns false if this kernel does not have it.</summary>
    public static bool Sysctl(string name, string path, string value) => Run(name, () =>
    {
        string file = "/proc/sys/" + path;
        if (!File.Exists(file))
        {
            return false;
        }

        File.WriteAllText(file, value);
        return true;
    });

    public static string ReadSysctl(string name, string path) =>
        Run(name, () => File.ReadAllText("/proc/sys/" + path).Trim());

    /// <summary>Runs a program inside the namespace.</summary>
    public static Task<CommandResult> ExecAsync(string name, params IReadOnlyList<string> command) =>
        Command.RunAsync("ip", ["netns", "exec", name, .. command]);

    /// <summary>Runs commands of nft(8) inside the namespace, as one transaction.</summary>
    public static async Task NftAsync(string name, string commands) =>
        (await Command.RunAsync("ip", ["netns", "exec", name, "nft", "-f", "-"], input: commands)).OrThrow();

    internal static Task IpAsync(string name, params IReadOnlyList<string> arguments) =>
        Command.OutputAsync("ip", ["-n", name, .. arguments]);

    internal static async Task SetDefaultsAsync(string name)
    {
        // A new namespace inherits IP forwarding from the machine. If br_netfilter is loaded, bridged frames also pass the IP hooks. Set both to the
        // defaults of a plain Debian host.
        Sysctl(name, "net/ipv4/ip_forward", "0");
        foreach (string family in (string[])["iptables", "ip6tables", "arptables"])
        {
            Sysctl(name, $"net/bridge/bridge-nf-call-{family}", "0");
        }

        await IpAsync(name, "link", "set", "lo", "up");
    }

    /// <summary>Kills every process in the namespace and removes it. Does nothing if the namespace does not exist.</summary>
    internal static async Task DeleteAsync(string name)
    {
        CommandResult pids = await Command.RunAsync("ip", ["netns", "pids", name]);
        if (pids.ExitCode == 0)
        {
            foreach (string pid in pids.Stdout.Split('\n', StringSplitOptions.RemoveEmptyEntries))
            {
                await Command.RunAsync("kill", ["-9", pid.Trim()]);
            }
        }

        await Command.RunAsync("ip", ["netns", "del", name]);
    }

    [LibraryImport("libc", EntryPoint = "setns", SetLastError = true)]
    private static partial int SetNs(SafeFileHandle fd, int type);
}
