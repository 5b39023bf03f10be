import java.io.ByteArrayInputStream;
import java.io.OutputStream;
import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.KeyFactory;
import java.security.KeyStore;
import java.security.cert.Certificate;
import java.security.cert.CertificateFactory;
import java.security.spec.PKCS8EncodedKeySpec;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import javax.net.ssl.KeyManagerFactory;
import javax.net.ssl.SSLEngine;
import javax.net.ssl.TrustManagerFactory;
import javax.net.ssl.X509KeyManager;
import javax.net.ssl.X509TrustManager;
import org.apache.kafka.common.config.ConfigDef;
import org.apache.kafka.common.security.ssl.DefaultSslEngineFactory;

/** Writes stores with the JDK, and reads stores and settings with Kafka; see test_stores.py. */
public class StoreJudge {
    private static final HexFormat HEX = HexFormat.of();

    public static List<String> judge(List<String> input) throws Exception {
        List<String> rest = input.subList(1, input.size());
        switch (input.get(0)) {
            case "write": return write(rest);
            case "trust": return trusted(factory(rest));
            case "keys": return chains(rest);
            case "connect": return greeting(rest);
            case "supported": return List.of(factory(rest).createServerSslEngine("", 0).getSupportedCipherSuites());
            default: return List.of(engine(input.get(0), factory(rest)).getEnabledCipherSuites());
        }
    }

    /** Path, type, "legacy" or "", two passwords, then for each entry: alias, key type or "", key, certificates. */
    private static List<String> write(List<String> input) throws Exception {
        if (input.get(2).isEmpty()) {
            System.clearProperty("keystore.pkcs12.legacy");
        } else {
            System.setProperty("keystore.pkcs12.legacy", "");
        }
        System.setProperty("keystore.pkcs12.keyPbeIterationCount", "100");
        System.setProperty("keystore.pkcs12.certPbeIterationCount", "100");
        KeyStore store = KeyStore.getInstance(input.get(1));
        store.load(null, null);
        for (int at = 5; at < input.size(); at += 4) {
            Certificate[] chain = CertificateFactory.getInstance("X.509")
                .generateCertificates(new ByteArrayInputStream(input.get(at + 3).getBytes(StandardCharsets.US_ASCII)))
                .toArray(new Certificate[0]);
            if (input.get(at + 1).isEmpty()) {
                store.setCertificateEntry(input.get(at), chain[0]);
            } else {
                PKCS8EncodedKeySpec key = new PKCS8EncodedKeySpec(HEX.parseHex(input.get(at + 2)));
                KeyFactory keys = KeyFactory.getInstance(input.get(at + 1));
                store.setKeyEntry(input.get(at), keys.generatePrivate(key), input.get(4).toCharArray(), chain);
            }
        }
        try (OutputStream file = Files.newOutputStream(Path.of(input.get(0)))) {
            store.store(file, input.get(3).toCharArray());
        }
        return List.of();
    }

    private static Map<String, String> settings(List<String> pairs) {
        Map<String, String> settings = new HashMap<>();
        for (int at = 0; at < pairs.size(); at += 2) {
            settings.put(pairs.get(at), pairs.get(at + 1));
        }
        return settings;
    }

    private static DefaultSslEngineFactory factory(List<String> pairs) {
        DefaultSslEngineFactory factory = new DefaultSslEngineFactory();
        factory.configure(new ConfigDef().withClientSslSupport().parse(settings(pairs)));
        return factory;
    }

    private static SSLEngine engine(String end, DefaultSslEngineFactory factory) {
        return end.equals("client") ? factory.createClientSslEngine("", 0, "") : factory.createServerSslEngine("", 0);
    }

    private static List<String> trusted(DefaultSslEngineFactory factory) throws Exception {
        TrustManagerFactory managers = TrustManagerFactory.getInstance("PKIX");
        managers.init(factory.truststore());
        return encoded(((X509TrustManager) managers.getTrustManagers()[0]).getAcceptedIssuers());
    }

    /** The chain that a server presents for each type of key. */
    private static List<String> chains(List<String> pairs) throws Exception {
        KeyManagerFactory managers = KeyManagerFactory.getInstance("SunX509");
        managers.init(factory(pairs).keystore(), settings(pairs).get("ssl.key.password").toCharArray());
        X509KeyManager manager = (X509KeyManager) managers.getKeyManagers()[0];
        List<String> chains = new ArrayList<>();
        for (String type : List.of("EC", "RSA")) {
            String alias = manager.chooseServerAlias(type, null, null);
            if (alias != null) {
                chains.add(String.join(" ", encoded(manager.getCertificateChain(alias))));
            }
        }
        return chains;
    }

    /** What the server on the local port in the setting "port" sends. */
    private static List<String> greeting(List<String> pairs) throws Exception {
        int port = Integer.parseInt(settings(pairs).get("port"));
        try (Socket socket = factory(pairs).sslContext().getSocketFactory().createSocket("127.0.0.1", port)) {
            return List.of(new String(socket.getInputStream().readAllBytes(), StandardCharsets.UTF_8));
        }
    }

    private static List<String> encoded(Certificate[] certificates) throws Exception {
        List<String> found = new ArrayList<>();
        for (Certificate each : certificates) {
            found.add(HEX.formatHex(each.getEncoded()));
        }
        return found;
    }
}
