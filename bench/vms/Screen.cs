using System.Text;
using Kcore.SystemTests.Ui;
using Kcore.TestKit;
using OpenQA.Selenium;
using OpenQA.Selenium.Interactions;

namespace Kcore.Bench.Vms;

/// <summary>The screen of a VM on the page of a node. Types on the keyboard, and reads the text on the screen while it has 80 columns and 25 lines.</summary>
/// <param name="browser">Shows the page with the screen.</param>
/// <param name="pictures">An existing directory for screenshots.</param>
internal sealed class Screen(Browser browser, string pictures)
{
    /// <summary>The firmware of the graphics card, from Debian's package seabios. It has the font of the text mode.</summary>
    private const string Firmware = "/usr/share/seabios/vgabios-stdvga.bin";

    /// <summary>Characters of the US layout that need the shift key, besides capital letters.</summary>
    private const string Shifted = "~!@#$%^&*()_+{}|:\"<>?";

    private const int Columns = 80, GlyphBytes = 16;

    /// <summary>Describes each character by 16 bytes, one for each row of pixels. A bit is set if the pixel has another colour than the upper left one.</summary>
    private const string ReadsGlyphs =
        """
        const canvas = document.querySelector('.screen canvas'), [columns, lines, height] = [80, 25, 16];
        if (!canvas || canvas.height !== lines * height) return '';
        const width = Math.floor(canvas.width / columns), { data } = canvas.getContext('2d').getImageData(0, 0, canvas.width, canvas.height);
        const pixels = new Uint32Array(data.buffer);
        let found = '';
        for (let line = 0; line < lines; line++) {
          for (let column = 0; column < columns; column++) {
            const first = line * height * canvas.width + column * width;
            for (let y = 0; y < height; y++) {
              let row = 0;
              for (let x = 0; x < 8; x++) row = row << 1 | (pixels[first + y * canvas.width + x] !== pixels[first]);
              found += row.toString(16).padStart(2, '0');
            }
          }
        }
        return found;
        """;

    /// <summary>Slower than the guest takes keys from the buffer of its keyboard, which has room for a few.</summary>
    private static readonly TimeSpan _key = TimeSpan.FromMilliseconds(80);

    private readonly Dictionary<string, char> _font = ReadFont();
    private int _picture;

    /// <summary>Returns the lines on the screen. Characters other than those of ASCII are spaces.</summary>
    public string Text()
    {
        string glyphs = (string?)browser.Run(ReadsGlyphs) ?? "";
        StringBuilder text = new();
        for (int i = 0; i < glyphs.Length; i += 2 * GlyphBytes)
        {
            text.Append(_font.GetValueOrDefault(glyphs.Substring(i, 2 * GlyphBytes), ' '));
            if ((i / (2 * GlyphBytes) + 1) % Columns == 0)
            {
                text.Append('\n');
            }
        }

        return text.ToString();
    }

    /// <summary>Waits until the screen shows a text, and keeps a picture of it.</summary>
    /// <param name="pause">Time between two looks, for a long wait.</param>
    public async Task SeesAsync(string wanted, TimeSpan within, TimeSpan pause = default)
    {
        await Until.SeenAsync(within, $"the screen shows '{wanted}'", async () =>
        {
            string text = Text();
            if (text.Contains(wanted, StringComparison.Ordinal))
            {
                return null;
            }

            await Task.Delay(pause);
            return text;
        });
        Keep();
    }

    /// <summary>Keeps a picture of the page.</summary>
    public void Keep() => browser.Driver.GetScreenshot().SaveAsFile(Path.Combine(pictures, $"{++_picture:00}.png"));

    /// <summary>Types a text as a person does, who also presses the shift key.</summary>
    public async Task TypeAsync(string text)
    {
        foreach (char c in text)
        {
            var keys = new Actions(browser.Driver);
            string key = c == '\n' ? Keys.Enter : c.ToString();
            (char.IsAsciiLetterUpper(c) || Shifted.Contains(c, StringComparison.Ordinal) ? keys.KeyDown(Keys.Shift).SendKeys(key).KeyUp(Keys.Shift) : keys.SendKeys(key)).Perform();
            await Task.Delay(_key);
        }
    }

    private static Dictionary<string, char> ReadFont()
    {
        // The font has 256 characters. The first one is empty, and this is the second one, a face.
        ReadOnlySpan<byte> firmware = File.ReadAllBytes(Firmware), face = [0, 0, 0x7E, 0x81, 0xA5, 0x81, 0x81, 0xBD, 0x99, 0x81, 0x81, 0x7E, 0, 0, 0, 0];
        int start = firmware.IndexOf(face) - GlyphBytes;
        if (start < 0)
        {
            throw new InvalidDataException($"{Firmware} has no font");
        }

        Dictionary<string, char> font = new(StringComparer.Ordinal);
        for (char c = ' '; c <= '~'; c++)
        {
            font.TryAdd(Convert.ToHexStringLower(firmware.Slice(start + c * GlyphBytes, GlyphBytes)), c);
        }

        return font;
    }
}
