using Kcore.RealTests.Hosts;
using Kcore.TestKit;
using Kcore.TestKit.Processes;

namespace Kcore.RealTests.Kubernetes;

/// <summary>
/// etcd, the API server and the controllers of Kubernetes. They run on this machine, in the LAN, because emulated hosts are too slow for them.
/// </summary>
/// <param name="programs">The directory with the programs.</param>
internal sealed class ControlPlane(RealLan lan, string programs) : IAsyncDisposable
{
    /// <summary>Directory with etcd, kubectl, kubelet, kube-proxy, kube-apiserver and kube-controller-manager.</summary>
    public const string Variable = "KCORE_KUBERNETES";

    private readonly List<BackgroundProcess> _running = [];

    /// <summary>The configuration of all clients. One certificate is authority, server and administrator, which is enough in a closed LAN.</summary>
    public string Configuration => Path.Combine(lan.Directory, "kubeconfig");

    public string ProgramOf(string name) => Path.Combine(programs, name);

    /// <summary>Returns the directory that <see cref="Variable"/> names, or installs the programs from conda-forge. Debian has no packages of them.</summary>
    public static async Task<string> FindProgramsAsync()
    {
        if (Environment.GetEnvironmentVariable(Variable) is { Length: > 0 } chosen)
        {
            return chosen;
        }

        string prefix = Path.Combine(RealImage.Cache, "kubernetes");
        if (!File.Exists(Path.Combine(prefix, "bin", "kubelet")))
        {
            Assert.SkipWhen((await Command.RunAsync("sh", ["-c", "command -v micromamba"])).ExitCode != 0, $"needs micromamba, or Kubernetes in ${Variable}");
            string[] packages = ["etcd", "kubernetes-server=1.34", "kubernetes-node=1.34", "kubernetes-client=1.34"];
            (await Command.RunAsync("micromamba", ["create", "-qy", "-p", prefix, "-c", "conda-forge", .. packages], limit: RealHost.Timeout)).OrThrow();
        }

        return Path.Combine(prefix, "bin");
    }

    public async Task StartAsync(string podRange)
    {
        string key = Path.Combine(lan.Directory, "kube.key"), certificate = Path.Combine(lan.Directory, "kube.crt");
        await Command.OutputAsync(
            "openssl", "req", "-x509", "-newkey", "rsa:2048", "-noenc", "-subj", "/O=system:masters/CN=test", "-addext", $"subjectAltName=IP:{RealLan.Router}",
            "-keyout", key, "-out", certificate);
        await KubectlAsync(
            "config", "set-cluster", "test", $"--server=https://{RealLan.Router}:6443", $"--certificate-authority={certificate}", "--embed-certs");
        await KubectlAsync("config", "set-credentials", "test", $"--client-certificate={certificate}", $"--client-key={key}", "--embed-certs");
        await KubectlAsync("config", "set-context", "test", "--cluster=test", "--user=test");
        await KubectlAsync("config", "use-context", "test");

        Start("etcd", $"--data-dir={lan.Directory}/etcd", "--unsafe-no-fsync");
        Start(
            "kube-apiserver", "--etcd-servers=http://127.0.0.1:2379", $"--advertise-address={RealLan.Router}", "--service-cluster-ip-range=10.96.0.0/12",
            $"--tls-cert-file={certificate}", $"--tls-private-key-file={key}", $"--client-ca-file={certificate}", "--service-account-issuer=test",
            $"--service-account-key-file={key}", $"--service-account-signing-key-file={key}");
        await UntilAsync("get", "--raw=/readyz");
        Start(
            "kube-controller-manager", $"--kubeconfig={Configuration}", "--leader-elect=false", "--secure-port=0", "--allocate-node-cidrs",
            $"--cluster-cidr={podRange}", $"--root-ca-file={certificate}", $"--flex-volume-plugin-dir={lan.Directory}/volumes");
        await UntilAsync("get", "serviceaccount/default");
    }

    public async Task<string> KubectlAsync(params IReadOnlyList<string> arguments) => (await lan.TryAsync(
        [ProgramOf("kubectl"), $"--kubeconfig={Configuration}", $"--cache-dir={lan.Directory}/kubectl", .. arguments],
        RealHost.Timeout)).OrThrow().Stdout.Trim();

    public async ValueTask DisposeAsync()
    {
        foreach (BackgroundProcess program in _running)
        {
            program.Signal(Signal.Kill);
            await program.WaitForExitAsync();
        }
    }

    private Task<TimeSpan> UntilAsync(params string[] arguments) =>
        Until.SeenAsync(RealHost.Timeout, $"kubectl {string.Join(' ', arguments)} succeeds", async () =>
        {
            await Task.Delay(TimeSpan.FromSeconds(1));
            await KubectlAsync(arguments);
            return null;
        });

    private void Start(string program, params string[] arguments) => _running.Add(lan.Start(program, [ProgramOf(program), .. arguments]));
}
