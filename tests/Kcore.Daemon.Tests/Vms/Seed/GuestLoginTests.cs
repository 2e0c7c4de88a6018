using Kcore.Daemon.Catalog;
using Kcore.Daemon.Vms.Commands;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Seed;
using Kcore.TestKit.Processes;

namespace Kcore.Daemon.Tests.Vms.Seed;

/// <summary>Runs the script for keys and passwords in a directory that stands for the guest. DebianGuestTests has the real cloud-init.</summary>
public sealed class GuestLoginTests : IDisposable
{
    private const string Old = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIMMs7JGe62jOB8k/FRSXjw6vnlWBhiD8vwUKE/+Maj1u colleague";
    private const string New = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAINNs7JGe62jOB8k/FRSXjw6vnlWBhiD8vwUKE/+Maj1u it's $(exit) `me`: ü";
    private const string Other = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIOOs7JGe62jOB8k/FRSXjw6vnlWBhiD8vwUKE/+Maj1u backup";
    private const string UserKeys = "home/debian/.ssh/authorized_keys", RootKeys = "root/.ssh/authorized_keys";
    private const string Booted = "var/lib/cloud/instance/sem/config_ssh";

    private static readonly VmRecord Vm = VmSample.Record.With(s => s with { SshKeys = [New], SshKeysRevision = 1 });

    private readonly string _guest = Directory.CreateTempSubdirectory("kcore-login-").FullName;

    public GuestLoginTests()
    {
        Write("etc/cloud/cloud.cfg", "system_info:\n  distro: debian\n  default_user:\n    name: debian\n    lock_passwd: True\n");
        Write("etc/passwd", $"root:x:0:0::{_guest}/root:\nfirst:x:1000:1000::{_guest}/home/first:\ndebian:x:1001:1001::{_guest}/home/debian:\n");
        Write(Booted, "");
        Write(UserKeys, $"{Old}\n\n");
    }

    public void Dispose() => Directory.Delete(_guest, recursive: true);

    [Fact]
    public void A_VM_whose_login_was_never_changed_has_no_script() => Assert.Null(GuestLogin.ScriptFor(VmSample.Record));

    [Fact]
    public void Keys_are_replaced_once_for_each_revision()
    {
        Boot(Vm);
        Assert.Equal($"{New}\n", Read(UserKeys));

        Write(UserKeys, $"{New}\n{Other}\n");
        Boot(Vm);
        Assert.Equal($"{New}\n{Other}\n", Read(UserKeys));

        Boot(Vm.With(s => s with { SshKeysRevision = 2 }));
        Assert.Equal($"{New}\n", Read(UserKeys));
    }

    [Theory]
    [InlineData($"{Old}\n\n{Other}\n", $"\n{Other}\n{New}\n")]
    [InlineData($"command=\"exit 142\" {Old}\n\n{Other}\n", $"\n{Other}\n")]
    [InlineData($"{Other}\n", $"{Other}\n")]
    public void Root_loses_the_replaced_keys_and_gets_the_new_ones_only_if_those_admitted_it(string before, string after)
    {
        Write(RootKeys, before);
        Boot(Vm);
        Assert.Equal(after, Read(RootKeys));
    }

    [Theory]
    [InlineData("# AAAA")]
    [InlineData($"# {Other}")]
    public void A_comment_of_the_user_takes_no_key_from_root(string comment)
    {
        Write(UserKeys, $"{comment}\n");
        Write(RootKeys, $"{Other}\n");
        Boot(Vm);
        Assert.Equal(($"{Other}\n", $"{New}\n"), (Read(RootKeys), Read(UserKeys)));
    }

    [Fact]
    public void Without_the_default_user_the_first_ordinary_one_gets_the_keys()
    {
        Write("etc/cloud/cloud.cfg.d/90.cfg", "system_info:\n  default_user:\n    name: \"nobody-created-me\"\n");
        Boot(Vm);
        Assert.Equal($"{New}\n", Read("home/first/.ssh/authorized_keys"));
    }

    [Fact]
    public void A_password_is_set_once_and_not_before_cloud_init_has_created_the_user()
    {
        VmRecord vm = VmSample.Record.With(s => s with { PasswordHash = GuestPassword.Hash("secret") });
        File.Delete(Path.Combine(_guest, Booted));
        Boot(vm);
        Assert.False(File.Exists(Path.Combine(_guest, "passwords")));

        Write(Booted, "");
        Boot(vm);
        Boot(vm);
        Assert.Equal(($"debian:{vm.Spec.PasswordHash}\n", $"{Old}\n\n"), (Read("passwords"), Read(UserKeys)));
    }

    // The first test vector of "Unix crypt using SHA-256 and SHA-512" by Ulrich Drepper.
    [Fact]
    public void Hashes_are_those_of_crypt_and_each_has_its_own_salt()
    {
        const string Known = "$6$saltstring$svn8UoSVapNtMuq1ukKS4tPQd8iKwSMHWjl/O817G3uBnIFNjnQJuesI68u4OTLiBFdcbYEdFCoEOfaS35inz1";
        Assert.Equal(Known, GuestPassword.Crypt("Hello world!", "$6$saltstring"));
        Assert.Equal(Known, GuestPassword.CheckHash($"{Known}\n"));
        Assert.NotEqual(GuestPassword.CheckHash(GuestPassword.Hash("secret")), GuestPassword.Hash("secret"), StringComparer.Ordinal);
    }

    [Fact]
    public void A_refusal_does_not_repeat_a_password() => Assert.All(
        (Func<object?>[])
        [
            () => GuestPassword.CheckHash("secret"), () => GuestPassword.Hash("secret\nroot:x"), () => GuestPassword.Hash("secret".PadRight(257)),
        ],
        check => Assert.DoesNotContain("secret", Assert.Throws<RefusedException>(check).Message, StringComparison.Ordinal));

    [Fact]
    public void The_warning_that_nobody_can_log_in_lasts_until_the_VM_has_a_key_or_a_password()
    {
        // A VM gets an instance id of its own when it is restored, or when its first NIC changes.
        VmRecord closed = VmSample.Record with { Spec = VmSpec.Default, InstanceId = "1" };
        Assert.Contains("kctl set vm web-01 --ssh-key", Assert.Single(VmReports.WarningsOf(closed)), StringComparison.Ordinal);
        Assert.Single(VmReports.WarningsOf(closed.With(s => s with { PasswordHash = GuestPassword.Hash("") })));
        Assert.Empty(VmReports.WarningsOf(closed.With(s => s with { PasswordHash = "$6$x" })));
        Assert.Empty(VmReports.WarningsOf(closed.With(s => s with { SshKeys = [Old] })));
    }

    private void Boot(VmRecord vm)
    {
        string script = ((string[])["/etc/", "/var/"]).Aggregate(
            GuestLogin.ScriptFor(vm)!, (text, folder) => text.Replace(folder, $"${{guest}}{folder}", StringComparison.Ordinal));
        Write("script", $"guest={_guest}\nchown() {{ :; }}\nsync() {{ :; }}\nchpasswd() {{ cat >> $guest/passwords; }}\n"
            + script.Replace("/dev/console", "$guest/console", StringComparison.Ordinal));
        Command.Output("sh", Path.Combine(_guest, "script"));
    }

    private string Read(string file) => File.ReadAllText(Path.Combine(_guest, file));

    private void Write(string file, string text)
    {
        Directory.CreateDirectory(Path.GetDirectoryName(Path.Combine(_guest, file))!);
        File.WriteAllText(Path.Combine(_guest, file), text);
    }
}
