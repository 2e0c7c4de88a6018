using System.Text.Json;
using Kcore.Daemon.Vms.Seed;
using Kcore.TestKit.Processes;
using Kcore.Transfers.Formats;

namespace Kcore.Daemon.Tests.Vms.Seed;

public sealed class CloudConfigTests
{
    private const int Texts = 1_500;

    /// <summary>Reads a JSON array of texts, and writes for each whether cloud-init would use it.</summary>
    private const string Reader =
        """
        import json, sys, yaml
        def reads(text):
            try:
                value = yaml.safe_load(text)
                json.dumps(value, default=str, skipkeys=True)
                return value is None or isinstance(value, dict)
            except Exception:
                return False
        json.dump([reads(text) for text in json.load(sys.stdin)], sys.stdout)
        """;

    private static readonly string[] Samples =
    [
        "#cloud-config\nusers: [default, {name: a, groups: &g [sudo]}]\nruncmd:\n  - [echo, \"a\\u0020b\"]\n  - |\n    b\n   \n",
        "#cloud-config\na: &x {b: 1, c: 'd'}\ne:\n  <<: *x\n  f: >-\n    text here\n    more\ng: 2026-01-02\nh: !!str 5\n",
        "#cloud-config\npackages:\n- nginx\n- curl # tool\nwrite_files:\n- path: /etc/a\n  content: |\n    x\ty\n    z\n  permissions: '0644'\n",
        "#cloud-config\na: 1\nb: [1, 2,\n  3]\nc: {d: e,\n f: g}\n? h\n: - i\n  - j: k\n    l: m\n---\n",
        "#cloud-config\nbootcmd:\n - echo 192.168.1.130 >> /etc/hosts\n - [ cloud-init-per, once, mymkfs, mkfs, /dev/vdb ]\nfinal_message: \"up after $UPTIME\n  seconds\"\n",
        "#cloud-config\nwrite_files:\n- content: !!binary |\n    f0VMRgIBAQAAAAAAAAAAAAIAPgABAAAAwARAAAAAAABAAAAAAAAAAJAVAAAAAAAA\n  path: /bin/arch\n  owner: root:root\n",
    ];

    private static readonly string[] Pieces =
    [
        "\t", "\t", " ", "  ", "\n", ":", ": ", "#", " #", "-", "- ", "?", "? ", "|", ">", "'", "\"", "{", "}", "[", "]", ",", "&a ", "*a", "&x ", "*x", "!x ", "!!int ", "!!str ",
        "!!binary ", "! ", "%", "@", "`", "<<: ", "<<", "2026-02-30", "2026-1-5", "0x_", "0b_", "08", "---\n", "...\n", "\ufeff", "\u2028", "\u0085", "é", "\u0007", "\u00a0", "=", "= ", "~",
        "{{ name }}", "\\", "\r", "%YAML 1.1\n---\n", "😀", "a: b\n", "\n\t", "|2\n", "|+\n", ">-\n", "\\x4", "http://a/?b=c",
    ];

    [Theory]
    [InlineData("a: b\t# first\nc:\td\n-\te", null)]
    [InlineData("a: b\t# first\nc:\td\n", "a: b # first\nc: d\n")]
    [InlineData("a: \"b\tc\"\nd: |\n  e\tf\n", "a: \"b\tc\"\nd: |\n  e\tf\n")]
    [InlineData("a: 1\na: 2\n", "a: 1\na: 2\n")]
    public void Tabs_between_words_become_blanks_and_the_last_of_equal_names_counts(string text, string? result)
    {
        if (result is null)
        {
            Assert.Throws<YamlFormatException>(() => CloudConfig.Check(text, isList: false));
        }
        else
        {
            Assert.Equal(result, CloudConfig.Check(text, isList: false));
        }
    }

    [Theory]
    [InlineData("a: 1\nhostname: {{ name }}\n", 2, "template")]
    [InlineData("a: 1\npassword: !vault x\n", 2, "!vault")]
    [InlineData("a:\n\tb: 1\n", 2, "tab")]
    [InlineData("a: b\tc\n", 1, "tab")]
    [InlineData("a: 1\nb: [curl, http://c/?d=e]\n", 2, "','")]
    [InlineData("a: [test, b, =, c]\n", 1, "quotes")]
    [InlineData("a: @b\n", 1, "'@'")]
    [InlineData("a: 2026-02-30\n", 1, "date")]
    [InlineData("a: &b 1\nc: &b 2\n", 2, "twice")]
    [InlineData("a: &b [*b]\n", 1, "*b")]
    [InlineData("a: \"\\d\"\n", 1, "backslash")]
    [InlineData("a: \u0007\n", 1, "U+0007")]
    public void What_PyYAML_refuses_is_refused_with_its_line(string text, int line, string reason)
    {
        YamlFormatException refusal = Assert.Throws<YamlFormatException>(() => CloudConfig.Check(text, isList: false));

        Assert.Equal(line, refusal.Line);
        Assert.Contains(reason, refusal.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void Aliases_and_levels_are_limited()
    {
        string aliases = "a0: &a0 [x,x,x,x,x,x,x,x,x]\n" + string.Concat(Enumerable.Range(1, 12).Select(i => $"a{i}: &a{i} [{string.Join(',', Enumerable.Repeat($"*a{i - 1}", 9))}]\n"));

        Assert.Contains("aliases", Assert.Throws<YamlFormatException>(() => CloudConfig.Check(aliases, isList: false)).Message, StringComparison.Ordinal);
        Assert.Contains("levels", Assert.Throws<YamlFormatException>(() => CloudConfig.Check("a: " + new string('[', 60_000), isList: false)).Message, StringComparison.Ordinal);
    }

    /// <summary>Changes samples at random, and compares the result with the reader of cloud-init.</summary>
    [Trait("Category", "long")]
    [Fact]
    public async Task PyYAML_reads_the_same_texts()
    {
        var random = new Random(1);
        string[] texts = [.. Samples, .. Enumerable.Range(0, Texts).Select(_ => Change(Samples[random.Next(Samples.Length)], random))];
        string?[] accepted = [.. texts.Select(Accept)];

        bool[] isRead = await ReadAsync([.. texts.Select((text, i) => accepted[i] ?? text)]);

        Assert.Empty(texts.Where((_, i) => isRead[i] != (accepted[i] is not null)).Take(5));
        Assert.InRange(accepted.Count(text => text is not null), Texts / 4, Texts);
    }

    private static string? Accept(string text)
    {
        try
        {
            return CloudConfig.Check(text, isList: false);
        }
        catch (YamlFormatException)
        {
            return null;
        }
    }

    private static string Change(string text, Random random)
    {
        for (int changes = random.Next(1, 4); changes > 0; changes--)
        {
            int at = random.Next("#cloud-config".Length, text.Length + 1);
            int removed = random.Next(3) == 0 ? random.Next(Math.Min(8, text.Length - at + 1)) : 0;
            text = text[..at] + (random.Next(4) == 0 ? "" : Pieces[random.Next(Pieces.Length)]) + text[(at + removed)..];
        }

        return text;
    }

    private static async Task<bool[]> ReadAsync(string[] texts)
    {
        Assert.SkipUnless(Directory.Exists("/usr/lib/python3/dist-packages/yaml"), "the package python3-yaml is missing");
        CommandResult python = await Command.RunAsync(
            "/usr/bin/python3", ["-c", Reader], input: JsonSerializer.Serialize(texts), limit: TimeSpan.FromMinutes(10));
        return JsonSerializer.Deserialize<bool[]>(python.OrThrow().Stdout)!;
    }
}
