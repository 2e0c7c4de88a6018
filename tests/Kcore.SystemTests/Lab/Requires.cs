namespace Kcore.SystemTests.Lab;

/// <summary>Skips a test, with the reason, if the machine lacks what the system tests need.</summary>
internal static class Requires
{
    public static void Kernel()
    {
        Assert.SkipUnless(Environment.UserName == "root" || Environment.IsPrivilegedProcess, "needs root: the tests make network namespaces");
        foreach (string tool in (string[])["ip", "nft", "ping", "bridge"])
        {
            bool found = (Environment.GetEnvironmentVariable("PATH") ?? "").Split(':').Append("/usr/sbin").Append("/sbin")
                .Any(d => File.Exists(Path.Combine(d, tool)));
            Assert.SkipUnless(found, $"needs the program {tool} (./dev setup installs it)");
        }
    }
}
