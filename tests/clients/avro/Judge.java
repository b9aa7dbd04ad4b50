import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import org.apache.avro.Schema;
import org.apache.avro.SchemaCompatibility;

/** Reads lines with a writer's and a reader's schema. Prints the verdict and the writer's schema for each, all separated by tabs. */
public class Judge {
    public static void main(String[] arguments) throws IOException {
        BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
        for (String line = input.readLine(); line != null; line = input.readLine()) {
            String[] texts = line.split("\t");
            System.out.println(judge(texts[0], texts[1]));
        }
    }

    private static String judge(String writerText, String readerText) {
        Schema writer;
        Schema reader;
        try {
            writer = new Schema.Parser().parse(writerText);
            reader = new Schema.Parser().parse(readerText);
        } catch (RuntimeException invalid) {
            return "INVALID\t";
        }
        try {
            return SchemaCompatibility.checkReaderWriterCompatibility(reader, writer).getType() + "\t" + writer;
        } catch (RuntimeException ambiguousAlias) {
            return "INCOMPATIBLE\t" + writer;
        }
    }
}
