using Kcore.RealTests.Hosts;

namespace Kcore.RealTests.Kubernetes;

/// <summary>Kubernetes on a routed network, set up as docs/guide/containers.md says. The two hosts with Debian 13 are its nodes.</summary>
public sealed class ServiceTests(RealCluster cluster, ITestOutputHelper output) : RealTest(cluster, output)
{
    private const string PodRange = "10.244.0.0/16", Image = "kcore.test/witness:1";

    /// <summary>One image is the sandbox and the program of all pods, because the hosts reach no registry.</summary>
    private const string ImportImage = $$$"""
        cd "$(mktemp -d)"
        install -D /bin/busybox root/bin/busybox
        printf '%s\n' '#!/bin/busybox sh' echo 'echo $REMOTE_ADDR' | install -D /dev/stdin root/www/cgi-bin/client
        tar -cf layer -C root .
        jq -n --arg layer "sha256:$(sha256sum < layer | head -c 64)" \
          '{architecture: "amd64", os: "linux", rootfs: {type: "layers", diff_ids: [$layer]}, config: {Cmd: ["/bin/busybox", "sleep", "inf"]}}' > config
        echo '[{"Config": "config", "Layers": ["layer"], "RepoTags": ["{{{Image}}}"]}]' > manifest.json
        tar -c manifest.json config layer | ctr --namespace k8s.io images import -
        """;

    [Fact]
    public async Task Pods_keep_their_addresses_through_Services_and_reach_encrypted_guests()
    {
        await using ControlPlane kubernetes = new(Cluster.Lan, await ControlPlane.FindProgramsAsync());
        await CreateNetworkAsync(H1, "pods", $"--type routed --pod-cidr {PodRange}");
        await CreateNetworkAsync(H1, "secret", "--type vxlan --gateway-ip 10.251.0.1 --encryption wireguard");
        string guest = await CreateGuestAsync(H3, "guest", "secret");
        await kubernetes.StartAsync(PodRange);
        await Task.WhenAll(StartNodeAsync(kubernetes, H2), StartNodeAsync(kubernetes, H3));

        // Kubernetes deletes a pod whose node does not exist for 40 s.
        await kubernetes.KubectlAsync("wait", "--for=create", "--timeout=7m", $"node/{H2.Name}");
        await kubernetes.KubectlAsync("wait", "--for=create", "--timeout=7m", $"node/{H3.Name}");
        try
        {
            foreach ((string pod, RealHost node) in ((string, RealHost)[])[("client", H2), ("near", H2), ("far", H3)])
            {
                await kubernetes.KubectlAsync(
                    "run", pod, $"--image={Image}", $$$"""--overrides={"spec": {"nodeName": "{{{node.Name}}}", "terminationGracePeriodSeconds": 1}}""",
                    "--port=80", "--expose", "--command", "--", "/bin/busybox", "httpd", "-f", "-p", "0.0.0.0:80", "-h", "/www");
            }

            await kubernetes.KubectlAsync("wait", "--for=condition=Ready", "--timeout=7m", "pods", "--all");
            string client = await kubernetes.KubectlAsync("get", "pod/client", "--output=jsonpath={.status.podIP}");

            // The API server would need a certificate of the nodes for kubectl exec, so enter the network namespace of the pod.
            string inClient = $"ip netns exec $(ip -all netns exec ip -4 -oneline address | awk '/^netns:/ {{ name = $2 }} / {client}\\// {{ print name }}')";
            foreach (string pod in (string[])["near", "far"])
            {
                string service = await kubernetes.KubectlAsync("get", $"service/{pod}", "--output=jsonpath={.spec.clusterIP}");
                Assert.Equal(client, await H2.UntilAsync($"{inClient} {Visit(service)}", TimeSpan.FromMinutes(3)));
            }

            string near = await kubernetes.KubectlAsync("get", "pod/near", "--output=jsonpath={.status.podIP}");
            Assert.Equal(guest, await H3.UntilAsync($"ip netns exec guest {Visit(near)}", TimeSpan.FromMinutes(1)));
            await Cluster.HealthyAsync();
        }
        finally
        {
            await kubernetes.KubectlAsync("delete", "pods", "--all", "--timeout=5m");
        }
    }

    private static string Visit(string address) => $"curl --silent --show-error --fail --max-time 20 http://{address}/cgi-bin/client";

    private async Task StartNodeAsync(ControlPlane kubernetes, RealHost host)
    {
        await host.ReceiveAsync(kubernetes.Configuration, "kubeconfig");
        await host.ReceiveAsync(kubernetes.ProgramOf("kubelet"), "kubelet");
        await host.ReceiveAsync(kubernetes.ProgramOf("kube-proxy"), "kube-proxy");
        await ChangeAsync(
            host,
            $$$"""
            modprobe br_netfilter
            mkdir -p /etc/cni/net.d
            echo '{"cniVersion": "1.0.0", "name": "pods", "plugins": [{"type": "kcore"}, {"type": "portmap", "capabilities": {"portMappings": true}}]}' \
              > /etc/cni/net.d/10-pods.conflist
            sed -i '/^ *\[plugins."io.containerd.grpc.v1.cri"\]/a sandbox_image = "{{{Image}}}"' /etc/containerd/config.toml
            systemctl start containerd
            chmod +x kubelet kube-proxy
            systemd-run --quiet --collect --unit kube-proxy /root/kube-proxy --kubeconfig /root/kubeconfig --cluster-cidr {{{PodRange}}}
            {{{ImportImage}}}
            systemd-run --quiet --collect --unit kubelet /root/kubelet --kubeconfig /root/kubeconfig
            """,
            "systemctl stop kubelet kube-proxy containerd; ./kube-proxy --cleanup; modprobe --remove br_netfilter");
    }
}
