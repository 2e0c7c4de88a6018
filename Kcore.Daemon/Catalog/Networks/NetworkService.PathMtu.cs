using Kcore.Contracts;
using Kcore.Daemon.Catalog.View;

namespace Kcore.Daemon.Catalog.Networks;

// The setting that gives all overlays of the cluster one MTU.
internal sealed partial class NetworkService
{
    /// <exception cref="RefusedException">InvalidArgument if the value is no size.</exception>
    private Task<ChangeReceipt> SetPathMtuAsync(string text, CancellationToken token)
    {
        int? bytes = text.Equals(PathMtu.Off, StringComparison.OrdinalIgnoreCase) ? null : PathMtu.Parse(text) ?? throw Errors.Invalid(
            $"path-mtu must be a number from {PathMtu.Min} to {PathMtu.Max}, or off", Remedy.SetPathMtu("1420"));
        return SetAsync(
            new Setting(
                PathMtu.Setting, "PathMtu", PathMtu.TextOf(bytes), "MTU of the paths between the hosts",
                v => PathMtu.TextOf(PathMtu.Of(v)), _ => { }),
            token);
    }
}
