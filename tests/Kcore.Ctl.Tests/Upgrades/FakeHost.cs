using System.Globalization;
using System.Text;

namespace Kcore.Ctl.Tests.Upgrades;

/// <summary>Answers the verbs of <c>host.sh</c> for one host. Its name is also its address and the id of its node.</summary>
/// <param name="log">Gets each change of the host.</param>
internal sealed class FakeHost(string name, Action<string> log)
{
    private readonly Dictionary<string, string> _kept = new(StringComparer.Ordinal);
    private int _restarts;

    public string Name => name;

    public string Architecture { get; set; } = "amd64";

    public string Installed { get; private set; } = "1.0";

    /// <summary>The version that the daemon has last announced.</summary>
    public string Version { get; private set; } = "1.0";

    /// <summary>A daemon with the programs <c>bad</c> ends after each start.</summary>
    public string Programs { get; private set; } = "good";

    public int Level { get; set; } = 20;

    public string Mark { get; private set; } = "";

    public int Boots { get; private set; } = 1;

    public bool IsDrained { get; set; }

    public bool IsReachable { get; set; } = true;

    public bool RefillsAtBoot { get; private set; }

    /// <summary>The newest version of its apt repository, or null if it has none.</summary>
    public string? Repository { get; set; }

    public string? Job { get; set; }

    public string? LockOwner { get; set; }

    public bool IsRefilling { get; set; }

    public bool LacksDependency { get; set; }

    public bool HasDaemon => Programs != "bad";

    public string Json => $$"""
        {"id":"{{name}}","name":"{{name}}","address":"{{name}}","status":"{{(HasDaemon && IsReachable ? "alive" : "dead")}}","role":"voter",
         "version":"{{Version}}","drained":{{(IsDrained ? "true" : "false")}},"featureLevel":{{Level}}}
        """;

    /// <summary>The states of the service that the next looks find, although its daemon works.</summary>
    public Queue<string> PassingStates { get; } = [];

    private string Health => $"node={(HasDaemon ? name : "")}\nActiveState=active\nNRestarts={(HasDaemon ? 0 : _restarts++)}\n";

    /// <summary>Returns the content of a package file, which is also the answer to the verb <c>package</c>.</summary>
    public static string Package(string version, string programs = "good", string level = "20", string architecture = "amd64") =>
        $"name=kcore\nversion={version}\narchitecture={architecture}\nlevel={level}\nprograms={programs}\n";

    public void Put(string version, string programs)
    {
        (Installed, Programs) = (version, programs);
        Version = HasDaemon ? version : Version;
    }

    public int Run(string[] words, ProgramCall call)
    {
        switch (words)
        {
            case var _ when !IsReachable:
                return 255;
            case ["lock", var owner]:
                Lock(owner, call);
                return 0;
            case ["install", ..] when LacksDependency:
                return 100;
            case ["install", ..]:
                string[] fields = Read(call.Input!).Split('=', '\n');
                Put(fields[3], fields[9]);
                Level = int.Parse(fields[7], CultureInfo.InvariantCulture);
                log($"install {name}");
                return 0;
            case ["back", var version] when _kept.TryGetValue(version, out string? programs):
                Put(version, programs);
                log($"back {name}");
                return 0;
            case ["back", _]:
                return 1;
            case ["keep"]:
                _kept[Installed] = Programs;
                return 0;
            case ["mark", var text]:
                Mark = text;
                return 0;
            case ["refill", var verb]:
                RefillsAtBoot = verb == "enable";
                return 0;
            case ["reboot"]:
                Boots++;
                log($"reboot {name}");
                return 0;
            default:
                call.Output!.Write(Encoding.UTF8.GetBytes(Answer(words)));
                return 0;
        }
    }

    private static string Read(Stream input)
    {
        using var reader = new StreamReader(input, leaveOpen: true);
        return reader.ReadToEnd();
    }

    private string Answer(string[] words) => words switch
    {
        ["package", var path] => File.ReadAllText(path),
        ["download", var architecture, .. var version] => Package(version is [{ Length: > 0 } named] ? named : Repository!, architecture: architecture),
        ["facts"] => $"Welcome!\nstatus=installed\nversion={Installed}\nlevel={Level}\narchitecture={Architecture}\nprograms={Programs}\n"
            + $"boot={Boots}\nmark={Mark}\nhasRepository={Repository}\njob={Job}\nisRefilling={(IsRefilling ? "yes" : "")}\n{Health}",
        ["health"] => PassingStates.TryDequeue(out string? state) ? $"ActiveState={state}\nNRestarts=0\n" : Health,
        ["jobs"] => $"job={Job}\n",
        ["journal"] => "Segmentation fault\n",
        _ => throw new InvalidOperationException($"{words[0]} was not expected"),
    };

    private void Lock(string owner, ProgramCall call)
    {
        if (LockOwner is not null)
        {
            call.Output!.Write(Encoding.UTF8.GetBytes($"owner={LockOwner}\n"));
            return;
        }

        LockOwner = owner;
        call.Output!.Write("Welcome!\nlocked=yes\n"u8);
        Read(call.Input!);
        LockOwner = null;
    }
}
