using Kcore.Daemon.Programs;
using Kcore.TestKit;

namespace Kcore.SystemTests.Systemd;

/// <summary>A real systemd reads the units and the systemd-run arguments that the daemon creates for external programs.</summary>
[Collection(SharedHosts.Name)]
public sealed class UnitTests(InstalledCluster cluster) : HostsTest(cluster)
{
    private static readonly string[] Hostile =
        ["", " ", ";", "a b", "$HOME", "${HOME}", "$$", "%n", "50%", "%%", "\"", "'", "\\", "\\x41", "\\n", "two\nlines", "\ttab", "#no", "-x", "é", "{}*?~"];

    [Fact]
    public async Task Arguments_and_variables_reach_a_program_unchanged_in_both_kinds_of_unit_070_074()
    {
        SystemdHost host = Cluster.Hosts[0];
        UnitFiles files = new(host.PathOf("/etc/systemd/system"));
        foreach (UnitLifetime lifetime in new[] { UnitLifetime.UntilReboot, UnitLifetime.StartsAtBoot })
        {
            string output = $"/run/{lifetime}";
            ProgramDescription program = new(
                UnitText.Name("kcore-test", $"50% {lifetime}"),
                "100% \"of\" $HOME\\",
                "/bin/sh",
                ["-c", $"env -0 | grep -z ^SAID= >{output}; printf '%s\\0' \"$@\" >>{output}; exec sleep infinity", "sh", .. Hostile])
            {
                Lifetime = lifetime,
                Environment = [("SAID", "50% of \"$HOME\" \\x41")],
                ServiceLines = [$"ExecStartPre={UnitText.Command("/bin/sh", "-c", $"printf %s \"$1\" >{output}.before", "sh", "$5 50%")}"],
            };
            if (lifetime == UnitLifetime.UntilReboot)
            {
                await host.RunAsync(["systemd-run", .. SystemdSupervisor.TransientArguments(program)]);
            }
            else
            {
                Assert.True(files.Write(program));
                await host.RunAsync("systemctl", "daemon-reload");
                await host.RunAsync("systemctl", "start", program.Unit);
                Assert.Equal("enabled\n", await host.RunAsync("systemctl", "is-enabled", program.Unit));
            }

            string expected = string.Join('\0', ["SAID=50% of \"$HOME\" \\x41", .. Hostile, ""]);
            await Until.SeenAsync("what the program was given", async () =>
            {
                string seen = File.Exists(host.PathOf(output)) ? await File.ReadAllTextAsync(host.PathOf(output)) : "";
                return seen == expected ? null : $"{seen.Replace('\0', '|')}\ninstead of\n{expected.Replace('\0', '|')}";
            });
            Assert.Equal("$5 50%", await File.ReadAllTextAsync(host.PathOf($"{output}.before")));
            Assert.Equal(program.Description + "\n", await host.RunAsync("systemctl", "show", "-P", "Description", program.Unit));

            ProgramState state = ProgramState.Parse(await host.RunAsync("env", "TZ=UTC", "systemctl", "show", $"--property={ProgramState.Properties}", program.Unit, "absent.service"))[program.Unit];
            Assert.Equal((ProgramActivity.Running, "running", null), (state.Activity, state.Detail, state.ExitStatus));
            Assert.InRange(state.RunningSince!.Value, DateTimeOffset.UtcNow.AddMinutes(-2), DateTimeOffset.UtcNow);
            await host.RunAsync("systemctl", "stop", program.Unit);
            await host.RunAsync("find", "/etc/systemd/system", "-name", "kcore-test*", "-delete");
        }
    }
}
