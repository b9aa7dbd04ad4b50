import java.io.FileReader;
import java.io.Reader;
import java.nio.ByteBuffer;
import java.util.Map;
import java.util.Properties;
import javax.net.ssl.SSLEngine;
import javax.net.ssl.SSLEngineResult.HandshakeStatus;
import org.apache.kafka.common.config.ConfigDef;
import org.apache.kafka.common.config.SslConfigs;
import org.apache.kafka.common.config.internals.BrokerSecurityConfigs;
import org.apache.kafka.common.network.ConnectionMode;
import org.apache.kafka.common.security.ssl.SslFactory;

/**
 * Runs a TLS handshake in memory between a server and a client that Apache Kafka builds from one configuration each.
 *
 * Arguments: the server's file, the client's file, and the host that the client connects to. Prints each side's peer.
 */
class Handshake {
    public static void main(String[] words) throws Exception {
        SSLEngine server = engine(ConnectionMode.SERVER, words[0], "client");
        SSLEngine client = engine(ConnectionMode.CLIENT, words[1], words[2]);
        server.beginHandshake();
        client.beginHandshake();
        ByteBuffer toServer = ByteBuffer.allocate(1 << 17);
        ByteBuffer toClient = ByteBuffer.allocate(1 << 17);
        while (talks(server) || talks(client)) {
            turn(client, toClient, toServer);
            turn(server, toServer, toClient);
        }
        System.out.println("server sees " + server.getSession().getPeerPrincipal().getName());
        System.out.println("client sees " + client.getSession().getPeerPrincipal().getName());
    }

    private static SSLEngine engine(ConnectionMode mode, String file, String peer) throws Exception {
        Properties properties = new Properties();
        try (Reader reader = new FileReader(file)) {
            properties.load(reader);
        }
        ConfigDef keys = new ConfigDef();
        SslConfigs.addClientSslSupport(keys);
        String auth = BrokerSecurityConfigs.SSL_CLIENT_AUTH_CONFIG;
        keys.define(auth, ConfigDef.Type.STRING, "none", ConfigDef.Importance.LOW, "");
        Map<String, Object> configs = keys.parse(properties);
        SslFactory factory = new SslFactory(mode);
        factory.configure(configs);
        return factory.createSslEngine(peer, 9092);
    }

    private static boolean talks(SSLEngine engine) {
        return engine.getHandshakeStatus() != HandshakeStatus.NOT_HANDSHAKING;
    }

    /** Reads the bytes received from the peer, then writes any pending output. */
    private static void turn(SSLEngine engine, ByteBuffer in, ByteBuffer out) throws Exception {
        ByteBuffer clear = ByteBuffer.allocate(1 << 17);
        in.flip();
        while (in.hasRemaining() && engine.getHandshakeStatus() != HandshakeStatus.NEED_WRAP) {
            if (engine.unwrap(in, clear).bytesConsumed() == 0 && !tasks(engine)) {
                break;
            }
            tasks(engine);
        }
        in.compact();
        while (engine.getHandshakeStatus() == HandshakeStatus.NEED_WRAP) {
            engine.wrap(ByteBuffer.allocate(0), out);
            tasks(engine);
        }
    }

    private static boolean tasks(SSLEngine engine) {
        boolean any = false;
        for (Runnable task = engine.getDelegatedTask(); task != null; task = engine.getDelegatedTask()) {
            task.run();
            any = true;
        }
        return any;
    }
}
