import java.io.ByteArrayInputStream;
import java.io.FileNotFoundException;
import java.io.IOException;
import java.io.InputStream;
import java.net.HttpURLConnection;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import java.util.Optional;
import org.apache.kafka.common.utils.Utils;
import org.apache.kafka.server.log.remote.storage.*;

/** A minimal tiered storage plug-in, which keeps segments and their indexes in Store.java. */
public class HttpStorage implements RemoteStorageManager {
    private static final String RECORDS = "RECORDS";
    private static final int TIMEOUT_MS = 2000;
    private URI store;

    @Override
    public void configure(Map<String, ?> settings) {
        store = URI.create((String) settings.get("url"));
    }

    @Override
    public Optional<RemoteLogSegmentMetadata.CustomMetadata> copyLogSegmentData(
            RemoteLogSegmentMetadata segment, LogSegmentData data) throws RemoteStorageException {
        upload(segment, RECORDS, data.logSegment());
        upload(segment, IndexType.OFFSET, data.offsetIndex());
        upload(segment, IndexType.TIMESTAMP, data.timeIndex());
        upload(segment, IndexType.PRODUCER_SNAPSHOT, data.producerSnapshotIndex());
        if (data.transactionIndex().isPresent()) {
            upload(segment, IndexType.TRANSACTION, data.transactionIndex().get());
        }
        request("PUT", segment, IndexType.LEADER_EPOCH, Utils.toArray(data.leaderEpochIndex()));
        return Optional.empty();
    }

    @Override
    public InputStream fetchLogSegment(RemoteLogSegmentMetadata segment, int first)
            throws RemoteStorageException {
        return fetchLogSegment(segment, first, segment.segmentSizeInBytes() - 1);
    }

    @Override
    public InputStream fetchLogSegment(RemoteLogSegmentMetadata segment, int first, int last)
            throws RemoteStorageException {
        byte[] records = request("GET", segment, RECORDS, null);
        return new ByteArrayInputStream(records, first, last - first + 1);
    }

    @Override
    public InputStream fetchIndex(RemoteLogSegmentMetadata segment, IndexType index)
            throws RemoteStorageException {
        return new ByteArrayInputStream(request("GET", segment, index, null));
    }

    @Override
    public void deleteLogSegmentData(RemoteLogSegmentMetadata segment)
            throws RemoteStorageException {
        request("DELETE", segment, RECORDS, null);
        for (IndexType index : IndexType.values()) {
            request("DELETE", segment, index, null);
        }
    }

    @Override
    public void close() {}

    private void upload(RemoteLogSegmentMetadata segment, Object part, Path file)
            throws RemoteStorageException {
        try {
            request("PUT", segment, part, Files.readAllBytes(file));
        } catch (IOException e) {
            throw new RemoteStorageException(e);
        }
    }

    private byte[] request(String verb, RemoteLogSegmentMetadata segment, Object part, byte[] body)
            throws RemoteStorageException {
        String name = part + "-" + segment.startOffset() + "-" + segment.remoteLogSegmentId().id();
        try {
            var connection = (HttpURLConnection) store.resolve(name).toURL().openConnection();
            connection.setConnectTimeout(TIMEOUT_MS);
            connection.setReadTimeout(TIMEOUT_MS);
            connection.setRequestMethod(verb);
            if (body != null) {
                connection.setDoOutput(true);
                connection.getOutputStream().write(body);
            }
            try (InputStream response = connection.getInputStream()) {
                return response.readAllBytes();
            }
        } catch (FileNotFoundException e) {
            throw new RemoteResourceNotFoundException(e);
        } catch (IOException e) {
            throw new RemoteStorageException(e);
        }
    }
}
