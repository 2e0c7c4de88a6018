using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;

namespace Kcore.SystemTests.Seeing;

/// <summary>A web server and a mail server on the loopback of each node. They write what they receive to one file for each receiver.</summary>
internal sealed class AlertReceivers(NodeLan lan) : IAsyncDisposable
{
    private const string Servers = """
        import email, email.policy, http.server, os, sys
        from aiosmtpd.controller import Controller
        os.chdir(sys.argv[1])
        def record(receiver, text):
            with open(receiver, 'a') as file:
                file.write('|'.join(text.splitlines()) + '\n')
        class Mail:
            async def handle_DATA(self, server, session, envelope):
                mail = email.message_from_bytes(envelope.content, policy=email.policy.strict)
                record('mail', f"{envelope.rcpt_tos[0]}|{mail['Subject']}|{mail.get_content()}")
                return '250 OK'
        class Web(http.server.BaseHTTPRequestHandler):
            def do_POST(self):
                receiver = self.path.split('/')[1]
                body = self.rfile.read(int(self.headers.get('Content-Length', 0))).decode()
                is_down = os.path.exists(receiver + '.down')
                if not is_down:
                    record(receiver, body or self.headers['Authorization'])
                self.send_response(503 if is_down else 204)
                self.end_headers()
            do_GET = do_POST
        Controller(Mail(), hostname='127.0.0.1', port=2525, server_hostname='localhost', ready_timeout=60).start()
        web = http.server.ThreadingHTTPServer(('127.0.0.1', 8025), Web)
        record('ready', 'yes')
        web.serve_forever()
        """;

    private readonly string _folder = Directory.CreateDirectory(Path.Combine(lan.Directory, "receivers")).FullName;
    private readonly List<BackgroundProcess> _servers = [];

    public static string UrlOf(string receiver) => $"http://me:secret@127.0.0.1:8025/{receiver}/secret";

    /// <summary>Returns settings with which a daemon finds msmtp as its sendmail, and never the mail program of this machine.</summary>
    public async Task<DaemonSettings> StartAsync()
    {
        Assert.SkipUnless(File.Exists("/usr/bin/msmtp") && File.Exists("/usr/bin/aiosmtpd"), "needs msmtp and python3-aiosmtpd (./dev setup installs them)");
        _servers.AddRange(lan.Nodes.Select(node =>
            BackgroundProcess.Start("ip", ["netns", "exec", node.Namespace, "/usr/bin/python3", "-c", Servers, _folder], PathOf($"{node.Name}.log"))));
        await ReceivedAsync("ready", lan.Nodes.Count);
        WriteProgram("sendmail", "exec msmtp --host=127.0.0.1 --port=2525 --from=kcore@example.org");
        WriteProgram("kcored", $"PATH='{_folder}':$PATH exec '{Binaries.Daemon}'");
        return new DaemonSettings { Program = PathOf("kcored"), Absent = [.. ((string[])["/usr/sbin/sendmail", "/usr/bin/sendmail"]).Where(File.Exists)] };
    }

    public Task RefuseAsync(string receiver) => File.WriteAllTextAsync(PathOf($"{receiver}.down"), "");

    public void Accept(string receiver) => File.Delete(PathOf($"{receiver}.down"));

    /// <summary>Waits for a number of messages, and returns all. The lines of a message are joined by '|'.</summary>
    public async Task<string[]> ReceivedAsync(string receiver, int count)
    {
        string[] messages = [];
        await Until.SeenAsync(TimeSpan.FromMinutes(3), $"{receiver} has {count} messages", async () =>
        {
            messages = File.Exists(PathOf(receiver)) ? await File.ReadAllLinesAsync(PathOf(receiver)) : [];
            return messages.Length >= count ? null : string.Join('\n', messages);
        });
        return messages;
    }

    public async ValueTask DisposeAsync()
    {
        foreach (BackgroundProcess server in _servers)
        {
            await server.DisposeAsync();
        }
    }

    private string PathOf(string name) => Path.Combine(_folder, name);

    private void WriteProgram(string name, string command) => Executable.Write(PathOf(name), $"#!/bin/sh\n{command} \"$@\"\n");
}
