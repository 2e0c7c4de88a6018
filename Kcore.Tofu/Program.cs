using Kcore.Tofu.Plugin;

namespace Kcore.Tofu;

internal static class Program
{
    /// <summary>tofu and terraform set this variable for their plugins. It is no secret.</summary>
    private const string CookieVariable = "TF_PLUGIN_MAGIC_COOKIE", Cookie = "d602bf8f470bc67ca7faa0386276bbdd4330efaf76d1a219cb4d6991ca9872b2";

    private static async Task<int> Main()
    {
        if (Environment.GetEnvironmentVariable(CookieVariable) != Cookie)
        {
            await Console.Error.WriteLineAsync("This program is a plugin. OpenTofu and Terraform start it for the provider with the source kcore/kcore.");
            return 1;
        }

        await PluginServer.RunAsync(Environment.GetEnvironmentVariable("PLUGIN_CLIENT_CERT"), TimeProvider.System);
        return 0;
    }
}
