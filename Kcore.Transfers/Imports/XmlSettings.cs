using System.Xml;
using Kcore.Client;

namespace Kcore.Transfers.Imports;

/// <summary>Reads foreign XML. Namespaces are ignored, because each writer of OVF uses others.</summary>
internal static class XmlSettings
{
    public const int DepthMax = 32;
    public const int NodesMax = 20_000;

    /// <returns>The root element.</returns>
    /// <exception cref="ProblemException">The text is not well-formed, has a document type, or exceeds a limit.</exception>
    public static Setting Read(string text)
    {
        try
        {
            var strict = new XmlReaderSettings { DtdProcessing = DtdProcessing.Prohibit, XmlResolver = null };
            using var reader = XmlReader.Create(new StringReader(text.TrimStart()), strict);
            Setting root = ReadDocument(reader).Children[0];
            root.Label = "";
            return root;
        }
        catch (XmlException e)
        {
            throw ProblemException.Invalid(text.Contains("<!DOCTYPE", StringComparison.OrdinalIgnoreCase)
                ? "XML with a DOCTYPE is refused, because its entities could name any file of the host"
                : $"the XML is damaged or incomplete: {e.Message}");
        }
    }

    private static Setting ReadDocument(XmlReader reader)
    {
        var open = new Setting[DepthMax + 1];
        open[0] = new Setting("");
        for (int nodes = 0; reader.Read(); nodes++)
        {
            nodes += reader.AttributeCount;
            if (nodes >= NodesMax || reader.Depth >= DepthMax)
            {
                throw ProblemException.Invalid($"the XML has more than {NodesMax} nodes or {DepthMax} levels");
            }

            if (reader.NodeType is XmlNodeType.Text or XmlNodeType.CDATA)
            {
                open[reader.Depth].Value += reader.Value.Trim();
            }
            else if (reader.NodeType == XmlNodeType.Element)
            {
                Setting element = open[reader.Depth + 1] = open[reader.Depth].Add(reader.LocalName);
                while (reader.MoveToNextAttribute())
                {
                    if (reader.Name != "xmlns" && reader.Prefix is not ("xmlns" or "xml" or "xsi"))
                    {
                        element.Add("@" + reader.LocalName, reader.Value);
                    }
                }
            }
        }

        return open[0];
    }
}
