namespace Kcore.SystemTests.Systemd;

/// <summary>Lets root of one host log in to others by ssh, as a user would prepare it.</summary>
internal static class RootLogin
{
    public static async Task AllowAsync(SystemdHost from, params SystemdHost[] others)
    {
        await from.RunAsync("sh", "-euc", "ssh-keygen -q -t ed25519 -N '' -f /root/.ssh/id_ed25519; echo 'StrictHostKeyChecking accept-new' > /root/.ssh/config");
        foreach (SystemdHost to in others)
        {
            await AllowKeyAsync(from.PathOf("/root/.ssh/id_ed25519.pub"), to);
        }
    }

    /// <param name="publicKey">A path on this machine.</param>
    public static async Task AllowKeyAsync(string publicKey, SystemdHost to)
    {
        Directory.CreateDirectory(to.PathOf("/root/.ssh"));
        File.Copy(publicKey, to.PathOf("/root/.ssh/authorized_keys"));
        await to.RunAsync("sh", "-euc", "chmod -R go= /root/.ssh; rm -f /etc/systemd/system/ssh.service; systemctl daemon-reload; systemctl start ssh");
    }
}
