// Reserves stock for each order in PostgreSQL, with an idempotent insert.
//
// Bug: the listener catches and logs database errors, so the offset of a failed order is committed.
// Fix: propagate the error to the error handler, which retries until the insert succeeds.

package inventory;

import org.slf4j.LoggerFactory;
import org.springframework.boot.ApplicationArguments;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.context.annotation.Bean;
import org.springframework.dao.DataAccessException;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.kafka.annotation.KafkaListener;
import org.springframework.kafka.listener.DefaultErrorHandler;
import org.springframework.kafka.support.converter.JacksonJsonMessageConverter;
import org.springframework.util.backoff.FixedBackOff;

@SpringBootApplication
public class Inventory {
    record Order(long id, int quantity) {}

    private final JdbcTemplate database;
    private final boolean fixed;

    Inventory(JdbcTemplate database, ApplicationArguments arguments) {
        this.database = database;
        this.fixed = arguments.containsOption("fixed");
    }

    public static void main(String[] args) {
        SpringApplication.run(Inventory.class, args);
    }

    @KafkaListener(topics = "orders", groupId = "inventory")
    void reserve(Order order) {
        try {
            database.update("insert into reservations values (?, ?) on conflict do nothing",
                    order.id(), order.quantity());
        } catch (DataAccessException error) {
            if (fixed) {
                throw error;
            }
            LoggerFactory.getLogger(Inventory.class).error("Cannot reserve {}", order, error);
        }
    }

    // Spring's default handler skips a record after ten attempts.
    @Bean
    static DefaultErrorHandler errorHandler() {
        return new DefaultErrorHandler(new FixedBackOff(1000, FixedBackOff.UNLIMITED_ATTEMPTS));
    }

    @Bean
    static JacksonJsonMessageConverter converter() {
        return new JacksonJsonMessageConverter();
    }
}
