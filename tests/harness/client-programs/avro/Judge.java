import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.util.HashSet;
import java.util.Set;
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

    /** The parser skips the default of a field that refers to an enclosing record. Copying the field checks it. */
    private static void checkDefaults(Schema schema, Set<String> visited) {
        switch (schema.getType()) {
            case ARRAY -> checkDefaults(schema.getElementType(), visited);
            case MAP -> checkDefaults(schema.getValueType(), visited);
            case UNION -> schema.getTypes().forEach(branch -> checkDefaults(branch, visited));
            case RECORD -> {
                if (visited.add(schema.getFullName())) {
                    schema.getFields().forEach(field -> checkDefaults(new Schema.Field(field, field.schema()).schema(), visited));
                }
            }
            default -> { }
        }
    }

    private static String judge(String writerText, String readerText) {
        Schema writer;
        Schema reader;
        try {
            writer = new Schema.Parser().parse(writerText);
            reader = new Schema.Parser().parse(readerText);
            checkDefaults(writer, new HashSet<>());
            checkDefaults(reader, new HashSet<>());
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
