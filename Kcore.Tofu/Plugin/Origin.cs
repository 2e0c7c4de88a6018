namespace Kcore.Tofu.Plugin;

/// <summary>The protocol does not tell a provider which state it works for. The machine, the directory and the workspace come closest to that.</summary>
internal static class Origin
{
    /// <param name="directory">The working directory of tofu, which the provider inherits.</param>
    public static string Of(string directory, Func<string, string?> variable)
    {
        // tofu workspace select writes this file.
        string selection = Path.Combine(directory, variable("TF_DATA_DIR") is { Length: > 0 } data ? data : ".terraform", "environment");
        string workspace = variable("TF_WORKSPACE") is { Length: > 0 } named ? named : File.Exists(selection) ? File.ReadAllText(selection).Trim() : "default";
        return string.Join('\n', Environment.MachineName, directory, workspace);
    }
}
