import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.file.Files;
import java.nio.file.Path;

/** An object store that keeps each object in a file. It survives a kill, but does not sync. */
public class Store {
    private static final Path OBJECTS = Path.of("/objects");

    public static void main(String[] unused) throws IOException {
        Files.createDirectories(OBJECTS);
        HttpServer server = HttpServer.create(new InetSocketAddress(8080), 0);
        server.createContext("/", Store::handle);
        server.start();
    }

    private static void handle(HttpExchange exchange) throws IOException {
        Path file = OBJECTS.resolve(exchange.getRequestURI().getPath().substring(1));
        String method = exchange.getRequestMethod();
        if (method.equals("PUT")) {
            Files.write(file, exchange.getRequestBody().readAllBytes());
            exchange.sendResponseHeaders(200, -1);
        } else if (method.equals("DELETE")) {
            Files.deleteIfExists(file);
            exchange.sendResponseHeaders(200, -1);
        } else if (Files.exists(file)) {
            exchange.sendResponseHeaders(200, 0);
            Files.copy(file, exchange.getResponseBody());
            System.out.println("served " + file.getFileName());
        } else {
            exchange.sendResponseHeaders(404, -1);
        }
        exchange.close();
    }
}
